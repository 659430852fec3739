package store

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/starling-swarm/starling/internal/fault"
)

func TestNewerStoreIsRefusedBeforeAnyWrite(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "store.db")
	db := open(t, path)
	if err := errors.Join(db.conn.Exec(fmt.Sprintf("PRAGMA user_version=%d", schemaVersion+1)),
		db.Close()); err != nil {
		t.Fatal(err)
	}
	contents := func() (all []byte) {
		files, _ := filepath.Glob(path + "*")
		for _, f := range files {
			b, _ := os.ReadFile(f)
			all = append(all, b...)
		}
		return all
	}
	before := contents()
	_, err := Open(path, testKey)
	for _, err := range []error{err, CheckFormat(path, testKey)} {
		if !errors.Is(err, fault.ErrNewer) {
			t.Errorf("got %v, want ErrNewer", err)
		}
	}
	if !bytes.Equal(before, contents()) {
		t.Error("the files have changed")
	}
}
