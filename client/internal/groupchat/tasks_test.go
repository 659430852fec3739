package groupchat

import (
	"bytes"
	"encoding/hex"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// A registeredTask is a member.Task or member.AccountTask, whatever the type of its note.
type registeredTask struct {
	reflect.Value
	runs bool
}

func registeredTasks() map[string]registeredTask {
	all := map[string]registeredTask{}
	for _, table := range new(Groups).tasks() {
		for task, run := range table {
			v := reflect.ValueOf(task).Elem()
			all[v.FieldByName("Kind").String()] = registeredTask{v, run != nil}
		}
	}
	return all
}

func (r registeredTask) behavior() string {
	words := "marker"
	if r.runs {
		words = "runs"
	}
	for _, f := range [][2]string{{"NeedsKeys", "needs-keys"}, {"Pressing", "pressing"}, {"Stale", "tidied"}} {
		if v := r.FieldByName(f[0]); v.IsValid() && !v.IsZero() {
			words += " " + f[1]
		}
	}
	return words
}

// recode decodes a note, and returns it as text and encoded again.
func (r registeredTask) recode(stored []byte) (string, []byte) {
	codec := r.FieldByName("Codec")
	if codec.IsZero() {
		return "", nil
	}
	note := codec.FieldByName("Decode").Call([]reflect.Value{reflect.ValueOf(stored)})[:1]
	return fmt.Sprintf("%+v", note[0]), codec.FieldByName("Encode").Call(note)[0].Bytes()
}

func TestFrozenTasks(t *testing.T) {
	golden, err := os.ReadFile("testdata/tasks.tsv")
	ok(t, "read rows", err)
	tasks, unseen := registeredTasks(), registeredTasks()
	for _, line := range strings.Split(strings.TrimSpace(string(golden)), "\n")[1:] {
		row := append(strings.Split(strings.TrimSpace(line), "\t"), "", "")
		kind, behavior, stored, value := row[0], row[1], []byte(row[2]), row[3]
		if !strings.HasPrefix(row[2], "{") && !strings.HasPrefix(row[2], "[") {
			stored, err = hex.DecodeString(row[2])
			ok(t, "parse "+kind, err)
		}
		task, known := tasks[kind]
		if !known {
			t.Errorf("%s is not registered", kind)
			continue
		}
		delete(unseen, kind)
		if got := task.behavior(); got != behavior {
			t.Errorf("%s: got %q, want %q", kind, got, behavior)
		}
		decoded, again := task.recode(stored)
		if !bytes.Equal(again, stored) {
			t.Errorf("%s: stores %q, want %q", kind, again, stored)
		}
		if value != "" && decoded != value {
			t.Errorf("%s: reads %s, want %s", kind, decoded, value)
		}
	}
	for kind := range unseen {
		t.Errorf("testdata/tasks.tsv lacks a row for %s", kind)
	}
}

// The scheduler would silently drop a task that is in no table.
func TestDeclaredTasksAreRegisteredAndDocumented(t *testing.T) {
	formats, err := os.ReadFile("../../../docs/internals/formats/profile.md")
	ok(t, "read formats", err)
	files, err := filepath.Glob("*/tasks.go")
	ok(t, "list files", err)
	var declared []string
	for _, name := range append(files, "tasks.go") {
		source, err := os.ReadFile(name)
		ok(t, "read source", err)
		for _, m := range regexp.MustCompile(`Kind: +"(.*?)"`).FindAllStringSubmatch(string(source), -1) {
			declared = append(declared, m[1])
			if !bytes.Contains(formats, []byte("`"+m[1]+"`")) {
				t.Errorf("docs/internals/formats/profile.md lacks the task %s", m[1])
			}
		}
	}
	slices.Sort(declared)
	if got := slices.Sorted(maps.Keys(registeredTasks())); !slices.Equal(got, declared) {
		t.Errorf("registered %q, want those that are declared, %q", got, declared)
	}
}
