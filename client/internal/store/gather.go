package store

import "github.com/ncruces/go-sqlite3/vfs"

// gathering is the VFS below the encryption layer, which writes one 4 KiB block at a time. It coalesces the
// blocks of a transaction, and the adjacent pages of a checkpoint, into one system call.
type gathering struct{ vfs.VFSFilename }

func (g gathering) OpenFilename(name *vfs.Filename, flags vfs.OpenFlag) (vfs.File, vfs.OpenFlag, error) {
	f, out, err := g.VFSFilename.OpenFilename(name, flags)
	if err == nil && inBrowser {
		f = browserFile{f}
	}
	if err == nil && flags&(vfs.OPEN_WAL|vfs.OPEN_MAIN_DB) != 0 {
		f = &gatherer{File: f}
	}
	return f, out, err
}

// maxGathered limits the bytes of one coalesced write.
const maxGathered = 128 * pageSize

// gatherer is a file that can coalesce consecutive writes. Every other access to its contents flushes them first.
type gatherer struct {
	vfs.File
	on    bool
	at    int64 // file offset of waits
	waits []byte
}

// gather runs write with buffering. It flushes the buffer if write succeeds, and discards it otherwise.
func (g *gatherer) gather(write func() error) error {
	g.on = true
	err := write()
	g.on = false
	if err != nil {
		g.waits = g.waits[:0]
		return err
	}
	return g.flush()
}

func (g *gatherer) flush() error {
	if len(g.waits) == 0 {
		return nil
	}
	_, err := g.File.WriteAt(g.waits, g.at)
	g.waits = g.waits[:0]
	return err
}

func (g *gatherer) WriteAt(b []byte, off int64) (int, error) {
	if !g.on {
		return g.File.WriteAt(b, off)
	}
	if off != g.at+int64(len(g.waits)) || len(g.waits) >= maxGathered {
		if err := g.flush(); err != nil {
			return 0, err
		}
		g.at = off
	}
	g.waits = append(g.waits, b...)
	return len(b), nil
}

func (g *gatherer) ReadAt(b []byte, off int64) (int, error) {
	if err := g.flush(); err != nil {
		return 0, err
	}
	return g.File.ReadAt(b, off)
}

func (g *gatherer) Size() (int64, error) {
	if err := g.flush(); err != nil {
		return 0, err
	}
	return g.File.Size()
}

func (g *gatherer) Truncate(size int64) error {
	if err := g.flush(); err != nil {
		return err
	}
	return g.File.Truncate(size)
}

func (g *gatherer) Sync(flags vfs.SyncFlag) error {
	if err := g.flush(); err != nil {
		return err
	}
	return g.File.Sync(flags)
}
