package main

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"filippo.io/age"
	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/text/input"
)

// scryptWork makes a passphrase cost 128 MiB, half of age's default, so that a small machine can restore.
const scryptWork = 17

// backupKeys are the flags that say how a backup is encrypted.
type backupKeys struct {
	recipients []string
	passphrase string // a file
	file       string // of age identities
	renew      bool   // replace the default key
	config     string // of the node beside whose admin key file lies by default
}

func (k *backupKeys) passphraseFlag(c *cobra.Command) {
	c.Flags().StringVar(&k.passphrase, "passphrase-file", "",
		"`FILE` whose first line is the backup's passphrase")
}

func (k *backupKeys) readFlags(c *cobra.Command) {
	configFlag(c, &k.config)
	k.passphraseFlag(c)
	c.Flags().StringVar(&k.file, "identity", "", "`FILE` with the age key (default "+backupKeyFile+
		" beside the admin key, or beside the backup)")
	c.MarkFlagsMutuallyExclusive("identity", "passphrase-file")
}

// maxKeyFile limits the size of a key or passphrase file, in bytes.
const maxKeyFile = 64 << 10

// readSmall returns the lines of a key file.
func readSmall(path string) ([]byte, error) {
	b, err := input.ReadFile(path, maxKeyFile)
	return input.Lines(b), err
}

// readPassphrase returns the passphrase for a new backup.
func (k *backupKeys) readPassphrase() (string, error) {
	text, err := input.ReadFile(k.passphrase, maxKeyFile)
	if errors.Is(err, fault.Invalid) {
		err = fmt.Errorf("%w; keep a copy of the file as it is, which opens the earlier backups", err)
	}
	if err != nil {
		return "", cli.Fail("read the passphrase", err)
	}
	line := input.Password(input.FirstLine(text))
	if line == "" {
		return "", cli.Fail("read the passphrase in "+k.passphrase, errors.New("the file is empty"))
	}
	return line, nil
}

// passphraseIdentities returns the keys that the passphrase may have given a backup. Its file need not be text, because
// releases up to 0.7 accepted any bytes.
func (k *backupKeys) passphraseIdentities() (ids []age.Identity, err error) {
	op := "read the passphrase in " + k.passphrase
	f, err := os.Open(k.passphrase)
	if err != nil {
		return nil, cli.Fail(op, err)
	}
	defer f.Close()
	contents, err := input.ReadAll(f, 0, maxKeyFile)
	if err != nil {
		return nil, cli.Fail(op, err)
	}
	for _, form := range input.FirstLineSpellings(string(contents)) {
		id, err := age.NewScryptIdentity(form)
		if err != nil {
			return nil, err
		}
		id.SetMaxWorkFactor(scryptWork + 3) // a forged header must not take all memory
		ids = append(ids, cli.FrugalIdentity{Identity: id})
	}
	if len(ids) == 0 {
		return nil, cli.Fail(op, errors.New("the file is empty"))
	}
	return ids, nil
}

func readIdentities(path string) ([]age.Identity, error) {
	b, err := readSmall(path)
	if err != nil {
		return nil, cli.Fail("read the backup key", err)
	}
	ids, err := age.ParseIdentities(bytes.NewReader(b))
	if err != nil { // its text may quote a secret
		return nil, cli.Fail("read the backup key "+path, errors.New("it is not a file of age keys"))
	}
	return ids, nil
}

// chosenRecipients returns the recipients that the flags name, or none.
func (k *backupKeys) chosenRecipients() (to []age.Recipient, err error) {
	if len(k.recipients) > 0 {
		if to, err = cli.ParseRecipients(k.recipients...); err != nil {
			return nil, cli.Usage("--recipient: want an age public key, which begins with age1")
		}
		return to, nil
	}
	if k.passphrase != "" {
		phrase, err := k.readPassphrase()
		if err != nil {
			return nil, err
		}
		r, err := age.NewScryptRecipient(phrase)
		if err != nil {
			return nil, err
		}
		r.SetWorkFactor(scryptWork)
		return []age.Recipient{r}, nil
	}
	return nil, nil
}

// identities returns the keys that may open the backup at path.
func (k *backupKeys) identities(a *app, path string) ([]age.Identity, error) {
	if k.passphrase != "" {
		return k.passphraseIdentities()
	}
	admin := (&orderVerb{a: a, t: target{file: k.config}}).keyFile()
	for _, dir := range []string{filepath.Dir(admin), filepath.Dir(path)} {
		if _, err := os.Stat(filepath.Join(dir, backupKeyFile)); k.file == "" && err == nil {
			k.file = filepath.Join(dir, backupKeyFile)
		}
	}
	if k.file == "" {
		return nil, &cli.Error{What: "read backup", Code: "CFG-104", Exit: cli.ExitUsage,
			Cause: errors.New("its key was not found; give --identity or --passphrase-file"),
			Needs: []string{"--identity", backupKeyFile}}
	}
	return readIdentities(k.file)
}

// keepPublicKeys makes the next backup in dir use the keys that have opened a restored one. The private keys are not copied, because
// the backups would then be readable on the node's machine.
func keepPublicKeys(dir string, ids []age.Identity) error {
	pair, public := backupKeyPair{dir: dir}, publicKeys(ids)
	if len(public) == 0 || pair.exists() {
		return nil
	}
	return pair.writePublic(public)
}
