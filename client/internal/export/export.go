// Package export writes a whole profile to an archive, and makes a profile from one.
package export

import (
	"archive/tar"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/masterkey"
	"github.com/starling-swarm/starling/client/internal/profile"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/private"
	"github.com/starling-swarm/starling/internal/safefile"
)

// An export's format is the PAX record exportRecord of its first file. Format 1 had no record, and has the
// same files; its readers ignore the record. Format 3 adds the files of the password.
const (
	exportFormat = 3
	exportRecord = "STARLING.format"
)

// Write writes a profile to w as a tar archive of its files. The archive holds the master key in
// plaintext, so the caller must encrypt it. The profile is locked during the export. Errors: those of
// profile.Open and of w.
func Write(dir, password string, w io.Writer) error {
	p, err := profile.Open(dir, password)
	if err != nil {
		return err
	}
	defer p.Unlock()
	key, err := profile.MasterKey(dir, password)
	// Closing the store checkpoints its write-ahead log, so that the files are complete.
	if err := errors.Join(err, p.DB.Close(), p.KeepUpgrade()); err != nil {
		return err
	}
	return writeExport(w, key, dir, dir)
}

// WriteOpen is like Write for an open profile. It writes a crash-consistent copy.
func WriteOpen(p *profile.Profile, password string, w io.Writer) error {
	const op = "export profile"
	key, err := profile.MasterKey(p.Dir, password)
	if err != nil {
		return err
	}
	// The store waits for a copy on this disk, and not for w.
	still, err := os.MkdirTemp(filepath.Dir(p.Dir), ".export-")
	if err == nil {
		defer os.RemoveAll(still)
		err = p.DB.View(func(*store.Tx) error { return copyStore(still, p.Dir) })
	}
	if core.IsDiskFull(err) { // then it must wait for w
		_ = os.RemoveAll(still)
		return p.DB.View(func(*store.Tx) error { return writeExport(w, key, p.Dir, p.Dir) })
	}
	if err != nil {
		return fault.Wrap(fault.Internal, op, err)
	}
	return writeExport(w, key, still, p.Dir)
}

// copyStore copies the files of a profile that must be of one moment.
func copyStore(to, from string) error {
	for _, name := range profile.AccountFiles {
		if name == masterkey.PlainFile || name == core.FilesDir {
			continue
		}
		if err := copyFile(filepath.Join(to, name), filepath.Join(from, name)); err != nil {
			return err
		}
	}
	return nil
}

// copyFile copies a file if it exists.
func copyFile(to, from string) error {
	in, err := os.Open(from)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	defer in.Close()
	out, err := os.OpenFile(to, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	_, err = io.Copy(out, in)
	return errors.Join(err, out.Close())
}

// writeExport archives the files of dir, and the core.FilesDir of attachmentsIn.
func writeExport(w io.Writer, key private.Key, dir, attachmentsIn string) error {
	archive, b := tar.NewWriter(w), masterkey.Encode(key)
	if err := archive.WriteHeader(&tar.Header{Name: masterkey.PlainFile, Mode: 0o600, Size: int64(len(b)),
		PAXRecords: map[string]string{exportRecord: strconv.Itoa(exportFormat)}}); err != nil {
		return err
	}
	if _, err := archive.Write(b); err != nil {
		return err
	}
	hasPassword := masterkey.LockOf(attachmentsIn) != nil // an interrupted change leaves the file of one that does not count
	for _, name := range profile.AccountFiles {
		if name == masterkey.PlainFile || name == masterkey.LockedFile && !hasPassword {
			continue
		}
		from := dir
		if name == core.FilesDir {
			from = attachmentsIn
		}
		if err := addFile(archive, from, name); err != nil {
			return fault.Wrap(fault.Internal, "export profile", err)
		}
	}
	return archive.Close()
}

func addFile(archive *tar.Writer, dir, name string) error {
	f, err := os.Open(filepath.Join(dir, name))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return err
	}
	if info.IsDir() {
		names, err := f.Readdirnames(0)
		for _, inside := range names {
			err = errors.Join(err, addFile(archive, dir, name+"/"+inside))
		}
		return err
	}
	if err := archive.WriteHeader(&tar.Header{Name: name, Mode: 0o600, Size: info.Size()}); err != nil {
		return err
	}
	_, err = io.CopyN(archive, f, info.Size()) // a download may still grow
	return err
}

// Import creates a profile at dir, which must not hold one, from the output of Write. The
// profile appears only after it was fully read, verified and protected; see client.ImportOptions for the passwords. Errors: Exists,
// Corrupt, Invalid (fault.ErrNewer), those of r and of the disk.
func Import(dir string, r io.Reader, password, forKeyring string) error {
	const op = "import profile"
	if held, err := profile.Holds(dir, profile.AccountFiles...); err != nil || held {
		return errors.Join(err, fault.New(fault.Exists, op, "%q holds an account already", dir))
	}
	if err := os.MkdirAll(filepath.Dir(dir), 0o700); err != nil {
		return fault.Wrap(fault.Internal, op, err)
	}
	fresh, err := os.MkdirTemp(filepath.Dir(dir), ".import-")
	if err != nil {
		return fault.Wrap(fault.Internal, op, err)
	}
	defer os.RemoveAll(fresh)
	if err := extract(fresh, r); err != nil {
		return err
	}
	p, err := profile.Open(fresh, "")
	if err != nil {
		return err
	}
	if err := errors.Join(profile.DamageOf("store.db", p.DB.Check()), p.Close()); err != nil {
		return err
	}
	if err := protect(fresh, password, forKeyring); err != nil {
		return err
	}
	if err := os.Remove(dir); err != nil && !errors.Is(err, fs.ErrNotExist) { // dir may exist and be empty
		return fault.Wrap(fault.Exists, op, err)
	}
	return safefile.Rename(fresh, dir)
}

// protect gives an extracted profile a password, or else puts that of its original in force.
func protect(dir, password, forKeyring string) error {
	original, err := masterkey.ReadLock(dir)
	if err != nil {
		return err
	}
	if password == "" && original != nil && original.Entry != "" {
		password = forKeyring
	}
	switch {
	case password != "":
		return profile.SetPassword(dir, "", password, "")
	case original != nil:
		return masterkey.RemovePlain(dir)
	}
	return nil
}

func extract(dir string, r io.Reader) error {
	const op = "import profile"
	for archive := tar.NewReader(r); ; {
		h, err := archive.Next()
		if err == io.EOF { // not a wrapped one, which a truncated stream can cause
			if held, err := profile.Holds(dir, masterkey.PlainFile); err != nil || !held {
				return errors.Join(err, fault.New(fault.Corrupt, op, "it holds no profile"))
			}
			return safefile.SyncDir(dir)
		}
		if err != nil {
			return fault.Wrap(fault.Corrupt, op, err)
		}
		if format, _ := strconv.Atoi(h.PAXRecords[exportRecord]); format > exportFormat {
			return fault.Newer(op, format, exportFormat)
		}
		inside, isSealed := strings.CutPrefix(h.Name, core.FilesDir+"/")
		known := slices.Contains(profile.AccountFiles, h.Name)
		if isSealed {
			known = filepath.IsLocal(inside) && filepath.Base(inside) == inside
		}
		if !known || h.Typeflag != tar.TypeReg {
			return fault.New(fault.Corrupt, op, "%q is not a profile file", h.Name)
		}
		if isSealed {
			if err := os.MkdirAll(filepath.Join(dir, core.FilesDir), 0o700); err != nil {
				return fault.Wrap(fault.Internal, op, err)
			}
		}
		f, err := os.OpenFile(filepath.Join(dir, h.Name), os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
		if err != nil {
			return fault.Wrap(fault.Corrupt, op, err)
		}
		_, err = io.Copy(f, archive)
		kind := fault.Internal
		if err != nil && !errors.As(err, new(*fs.PathError)) { // reading failed, not writing
			kind = fault.Corrupt
		}
		if err := errors.Join(err, f.Sync(), f.Close()); err != nil {
			return fault.Wrap(kind, op, err)
		}
	}
}
