package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"slices"
	"testing"
)

// TestSchemasOnlyGainOptionalFields compares the output of "sessionctl schema METHOD" with the recorded
// schemas, one method per line and without descriptions.
func TestSchemasOnlyGainOptionalFields(t *testing.T) {
	recorded, err := os.ReadFile("testdata/schemas.jsonl")
	if err != nil {
		t.Fatal(err)
	}
	for line := range bytes.Lines(recorded) {
		var want, got map[string]any
		if err := json.Unmarshal(line, &want); err != nil {
			t.Fatal(err)
		}
		name := want["title"].(string)
		var out bytes.Buffer
		run(t.Context(), []string{"--home", t.TempDir(), "schema", name}, nil, &out, io.Discard)
		if err := json.Unmarshal(out.Bytes(), &got); err != nil {
			t.Errorf("schema %s: %v", name, err)
			continue
		}
		compareSchema(t, name, got, want)
	}
}

// compareSchema reports where got differs from want, ignoring keys that only got has.
func compareSchema(t *testing.T, path string, got, want any) {
	switch want := want.(type) {
	case map[string]any:
		got, _ := got.(map[string]any)
		for key, value := range want {
			if key == "required" {
				value, got[key] = sortedNames(value), sortedNames(got[key])
			}
			compareSchema(t, path+"/"+key, got[key], value)
		}
	case []any:
		got, _ := got.([]any)
		if len(got) != len(want) {
			t.Errorf("%s: got %v, want %v", path, got, want)
			return
		}
		for i := range want {
			compareSchema(t, fmt.Sprint(path, "/", i), got[i], want[i])
		}
	default:
		if got != want {
			t.Errorf("%s: got %v, want %v", path, got, want)
		}
	}
}

func sortedNames(list any) string {
	items, _ := list.([]any)
	var names []string
	for _, item := range items {
		names = append(names, fmt.Sprint(item))
	}
	slices.Sort(names)
	return fmt.Sprint(names)
}
