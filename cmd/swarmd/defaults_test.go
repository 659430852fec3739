package main

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/starling-swarm/starling/internal/node"
)

func TestInitWritesTheDocumentedDefaults(t *testing.T) {
	out := filepath.Join(t.TempDir(), "home")
	var stderr bytes.Buffer
	if code := run([]string{"init", "--cluster", "home", "--nodes", "3", "--out", out}, nil, nil, io.Discard,
		&stderr); code != 0 {
		t.Fatalf("init: exit code %d: %s", code, &stderr)
	}
	loaded, err := node.Load(node.Layers{File: filepath.Join(out, "node-1", "swarmd.yaml")})
	if err != nil {
		t.Fatal(err)
	}
	// These describe where the node runs, so init must choose them. Loading makes paths absolute.
	chosen := []string{"Name", "BootstrapExpect", "Listen", "Advertise", "Join", "AllowLoopback",
		"WALSegment",
		"ClusterFile", "DataDir", "IdentityFile", "SecretFile", "JoinFile", "AdminSocket"}
	got, want := reflect.ValueOf(loaded.Config), reflect.ValueOf(node.Defaults())
	for i := range want.NumField() {
		name := want.Type().Field(i).Name
		if g, w := fmt.Sprint(got.Field(i)), fmt.Sprint(want.Field(i)); g != w &&
			!slices.Contains(chosen, name) {
			t.Errorf("%s: init wrote %s, want the default %s", name, g, w)
		}
	}
	guide, err := os.ReadFile("../../docs/reference/limits.md")
	if err != nil {
		t.Fatal(err)
	}
	if row := fmt.Sprintf("| `stamp-bits` | %d |", loaded.Config.Limits.StampDifficulty); !strings.Contains(
		string(guide), row) {
		t.Errorf("docs/reference/limits.md has no row %q", row)
	}
}
