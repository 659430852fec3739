package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"filippo.io/age"

	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/safefile"
)

const (
	backupKeyFile    = "backup.key"
	backupPublicFile = "backup.pub"
)

// backupKeyPair is the default key of backups. Operators move the private key to another machine, so backups are
// encrypted to the public file.
type backupKeyPair struct {
	dir   string
	notes io.Writer
}

func (p backupKeyPair) private() string { return filepath.Join(p.dir, backupKeyFile) }
func (p backupKeyPair) public() string  { return filepath.Join(p.dir, backupPublicFile) }
func (p backupKeyPair) exists() bool    { return exists(p.private()) || exists(p.public()) }

// exists reports whether anything is at path. What cannot be examined counts, so that it is not replaced.
func exists(path string) bool {
	_, err := os.Lstat(path)
	return !errors.Is(err, fs.ErrNotExist)
}

// recipients returns the public keys of the pair. It creates a pair with renew, or if there is none and signOfAKey
// names no reason to think that there was one.
func (p backupKeyPair) recipients(renew bool, signOfAKey func() (string, error)) ([]age.Recipient, error) {
	switch {
	case renew && exists(p.private()):
		return nil, cli.Fail("create the backup key", fault.New(fault.Exists, "",
			"%s exists: move it away, and keep it for the earlier backups", p.private()))
	case renew:
		return p.create()
	case exists(p.private()):
		return p.readBoth()
	case exists(p.public()):
		return p.readPublic()
	}
	sign, err := signOfAKey()
	if err != nil {
		return nil, err
	}
	if sign != "" {
		return nil, &cli.Error{What: "save backup", Code: "CFG-104", Exit: cli.ExitUsage,
			Cause: fmt.Errorf("%s, but %s has neither %s nor %s", sign, p.dir, backupKeyFile, backupPublicFile),
			List: []string{"nothing was changed: your saved key could not open a backup that is made with a new one",
				"put " + backupKeyFile + " back for one backup, which writes " + backupPublicFile +
					", or pass --new-key if there is no such key"}}
	}
	return p.create()
}

func (p backupKeyPair) create() ([]age.Recipient, error) {
	id, err := age.GenerateHybridIdentity()
	if err == nil {
		err = safefile.Replace(p.private(), []byte(id.String()+"\n"))
	}
	if err == nil {
		err = p.writePublic(publicKeys([]age.Identity{id}))
	}
	if errors.Is(err, syscall.ENOSPC) {
		return nil, cli.Fail("create the backup key", err, "swarmd backup save /other/disk/cluster.backup --passphrase-file /other/disk/passphrase")
	}
	if err != nil {
		return nil, cli.Fail("create the backup key", err)
	}
	fmt.Fprintf(p.notes, "Created %s. Move it to another machine now: no backup can be read without it.\n"+
		"Leave %s in place.\n", p.private(), p.public())
	return []age.Recipient{id.Recipient()}, nil
}

// readBoth returns the recipients while the private key is present. It writes the public file if that is missing, as
// it is beside a key of an earlier release.
func (p backupKeyPair) readBoth() ([]age.Recipient, error) {
	ids, err := readIdentities(p.private())
	if err != nil {
		return nil, err
	}
	own := publicKeys(ids)
	if !exists(p.public()) {
		if err := p.writePublic(own); err != nil { // the keys may be on a read-only medium
			fmt.Fprintf(p.notes, "warning: backups need %s until %s can be written: %v\n", backupKeyFile,
				backupPublicFile, err)
		}
		return cli.ParseRecipients(own...)
	}
	to, err := p.readPublic()
	if err != nil {
		return nil, err
	}
	if !slices.ContainsFunc(to, func(r age.Recipient) bool { return slices.Contains(own, fmt.Sprint(r)) }) {
		return nil, cli.Fail("save backup", fault.New(fault.Invalid, "",
			"%s does not belong to %s: move away the one that does not match your saved key", p.private(), p.public()))
	}
	return to, nil
}

func (p backupKeyPair) readPublic() ([]age.Recipient, error) {
	b, err := readSmall(p.public())
	if err != nil {
		return nil, cli.Fail("read the public backup key", err)
	}
	to, err := cli.ParseRecipients(string(b))
	if err != nil { // its text may quote a secret
		return nil, cli.Fail("read the public backup key "+p.public(), fault.New(fault.Invalid, "",
			"it is not a file of age public keys: delete it, and put %s back for one backup", backupKeyFile))
	}
	return to, nil
}

func (p backupKeyPair) writePublic(keys []string) error {
	return safefile.ReplaceMode(p.public(), []byte(strings.Join(keys, "\n")+"\n"), 0o644)
}

// publicKeys returns the public keys of those identities that have one. A passphrase has none.
func publicKeys(ids []age.Identity) (keys []string) {
	for _, id := range ids {
		switch id := id.(type) {
		case *age.HybridIdentity:
			keys = append(keys, id.Recipient().String())
		case *age.X25519Identity:
			keys = append(keys, id.Recipient().String())
		}
	}
	return keys
}

// signOfAKey returns a reason to think that earlier backups have a key, or "". Earlier releases left no record of one,
// so their backups at path or beside it count too. A backup does not reveal its public key.
func signOfAKey(ctx context.Context, admin *node.Admin, path string) (string, error) {
	record, err := admin.BackupRecord(ctx)
	if errors.Is(err, node.ErrNoAnswer) {
		return "", cli.Fail("save backup", err)
	}
	if record.HasKey {
		return "earlier backups were encrypted to " + backupKeyFile, nil
	}
	if path == "-" {
		return "", nil
	}
	if beginsWith(path, ageHeader) {
		return path + " is an earlier backup", nil
	}
	entries, _ := os.ReadDir(filepath.Dir(path)) // a directory may be writable only
	for _, e := range entries {
		other := filepath.Join(filepath.Dir(path), e.Name())
		if e.Type().IsRegular() && beginsWith(other, ageHeader+"v1\n-> mlkem768x25519 ") { // the kind that create makes
			return other + " looks like an earlier backup", nil
		}
	}
	return "", nil
}

// beginsWith reports whether a file can be read and begins with prefix.
func beginsWith(path, prefix string) bool {
	f, err := os.Open(path)
	if err != nil {
		return false
	}
	defer f.Close()
	start := make([]byte, len(prefix))
	_, err = io.ReadFull(f, start)
	return err == nil && string(start) == prefix
}
