//go:build unix

package rpc

import (
	"os"
	"testing"
)

func TestDescriptorsAreCounted(t *testing.T) {
	before, limit := Descriptors()
	if limit == 0 {
		t.Skip("the system does not say")
	}
	var files []*os.File
	for range 50 {
		f, err := os.Open(os.DevNull)
		if err != nil {
			t.Fatal(err)
		}
		files = append(files, f)
	}
	after, _ := Descriptors()
	for _, f := range files {
		_ = f.Close()
	}
	if after < before+40 { // others close some meanwhile
		t.Errorf("got %d open of %d, then %d with 50 more", before, limit, after)
	}
}
