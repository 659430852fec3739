package consensus

import (
	"os"
	"path/filepath"
	"runtime"

	"github.com/hashicorp/raft-wal/fs"
	"github.com/hashicorp/raft-wal/types"
)

// machineFiles returns raft-wal's access to the file system.
func machineFiles() types.VFS {
	if runtime.GOOS == "windows" {
		return unsyncedDirectories{fs.New()}
	}
	return fs.New()
}

// unsyncedDirectories leaves out raft-wal's syncs of a directory, which Windows refuses. See safefile.SyncDir.
type unsyncedDirectories struct{ types.VFS }

func (v unsyncedDirectories) Create(dir, name string, size uint64) (types.WritableFile, error) {
	f, err := v.VFS.Create(dir, name, size)
	if err != nil {
		return nil, err
	}
	// Only a file from Create syncs its directory.
	if err := f.Close(); err != nil {
		return nil, err
	}
	return v.OpenWriter(dir, name)
}

func (unsyncedDirectories) Delete(dir, name string) error { return os.Remove(filepath.Join(dir, name)) }
