package node

import (
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"
)

func TestValuesAreConvertedOrRefused(t *testing.T) {
	for _, test := range []struct{ given, like, want any }{
		{"1.5GiB", Size(0), Size(3 << 29)}, {4096, Size(0), Size(4096)}, {"010", 0, 10}, {"2 days", time.Second, 48 * time.Hour},
		{"true", false, true}, {nil, "x", ""},
		{"200Mb", Size(0), nil}, {"1kB", 0, nil}, {1.5, 0, nil}, {10, time.Second, nil}, {nil, 0, nil}, {1.10, "", nil},
		{[]any{1}, []string{}, nil},
	} {
		if got, err := convert(test.given, test.like); got != test.want || (err != nil) != (test.want == nil) {
			t.Errorf("%#v as %T: got %#v, %v; want %#v", test.given, test.like, got, err, test.want)
		}
	}
}

func TestDeepFileIsRefusedWithLittleMemory(t *testing.T) {
	path := filepath.Join(t.TempDir(), "deep.yaml")
	if err := os.WriteFile(path, []byte(strings.Repeat("{a: ", 9000)+strings.Repeat("}", 9000)), 0o600); err != nil {
		t.Fatal(err)
	}
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	_, err := Load(Layers{File: path})
	runtime.ReadMemStats(&after)
	if err == nil || !strings.Contains(err.Error(), "a.a: unknown key") {
		t.Errorf("got %v, want an unknown key", err)
	}
	if took := (after.TotalAlloc - before.TotalAlloc) >> 20; took > 100 {
		t.Errorf("got %d MiB of allocations, want at most 100", took)
	}
}
