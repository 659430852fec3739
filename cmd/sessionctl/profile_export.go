package main

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"runtime/debug"
	"strings"

	"filippo.io/age"
	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/render"
	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/safefile"
	"github.com/starling-swarm/starling/internal/text/input"
)

func (a *app) exportCommand() *cobra.Command {
	var passphrase, recipient string
	c := &cobra.Command{
		Use:   "export FILE",
		Short: "Export the whole profile to one encrypted file",
		Long: `export writes the keys, messages and settings to a file encrypted with age
(age-encryption.org), using a passphrase or an age recipient. The file is verified before
it gets its final name.

The file is a copy of this device, and only one copy may run. To use the account on two
machines, use "device link" instead.`,
		Example: `  sessionctl profile export alice.age
  sessionctl profile export alice.age --recipient age1...
  sessionctl profile export alice.age --passphrase-file passphrase.txt`,
		Args: exactly("FILE"),
		RunE: func(cmd *cobra.Command, args []string) error {
			const what = "profile export"
			if _, err := os.Lstat(a.Path(args[0])); !errors.Is(err, fs.ErrNotExist) {
				return cli.Fail(what, errors.Join(err, fault.New(fault.Exists, "", "%s already exists", args[0])))
			}
			password, err := a.currentPassword(cmd.Context()) // fail before asking for a passphrase
			if err != nil {
				return err
			}
			to, back, err := a.exportRecipients(passphrase, recipient)
			if err != nil {
				return err
			}
			stop := a.Waiting("writing " + args[0])
			err = a.WithLock(cmd.Context(), func(string) error {
				return safefile.ReplaceWith(a.Path(args[0]), 0o600, func(f *os.File) error {
					return writeProfileExport(f, to, back, func(w io.Writer) error {
						if a.Forwarded {
							return a.Client.Export(password, w)
						}
						return client.Export(a.ProfileDir(), password, w)
					})
				})
			})
			stop()
			if err != nil {
				return cli.Fail(what, err)
			}
			return a.Answer("profile.exported", sessionapi.ProfileFile{Name: a.Profile, File: args[0]},
				func(w io.Writer, st render.Style) {
					fmt.Fprintf(w, "%s exported profile %s to %s and verified it\n", st.Green("✓"), a.Profile,
						render.Printable(args[0]))
				})
		},
	}
	c.Flags().StringVar(&passphrase, "passphrase-file", "", "`FILE` with the passphrase to encrypt with")
	c.Flags().StringVar(&recipient, "recipient", "", "encrypt to an age `RECIPIENT`, age1..., instead")
	return c
}

// exportRecipients returns the recipients of a profile export and an identity for verifying it. The user's own
// identity is not available here, so a throwaway recipient is added.
func (a *app) exportRecipients(passphrase,
	recipient string) (to []age.Recipient, back age.Identity, err error) {
	if recipient != "" {
		to, err := cli.ParseRecipients(strings.TrimSpace(recipient))
		if err != nil {
			return nil, nil, cli.Usage("--recipient %s: want an age recipient, age1...", recipient)
		}
		once, spare, err := cli.SpareIdentity(to[0])
		return append(to, spare), once, err
	}
	secret, err := a.NewPassword("Passphrase for the file", passphrase, "--passphrase-file")
	if err != nil {
		return nil, nil, err
	}
	r, err := passphraseRecipient(secret)
	if err != nil {
		return nil, nil, err
	}
	id, err := age.NewScryptIdentity(input.Password(secret))
	return []age.Recipient{r}, cli.FrugalIdentity{Identity: id}, err
}

func passphraseRecipient(secret string) (age.Recipient, error) {
	r, err := age.NewScryptRecipient(input.Password(secret))
	if err == nil && workFactor != 0 {
		r.SetWorkFactor(workFactor)
	}
	return r, err
}

// exportKeys implements webui.ExportKeys.
type exportKeys struct{}

func (exportKeys) Recipient(secret string) (age.Recipient, error) { return passphraseRecipient(secret) }

func (exportKeys) Identities(secret string) ([]age.Identity, error) {
	return passphraseIdentities(secret)
}

// openExport decrypts an exported profile. Errors: Denied, Invalid.
func openExport(sealed io.Reader, ids []age.Identity) (io.Reader, error) {
	r, err := age.Decrypt(sealed, ids...)
	switch {
	case errors.As(err, new(*age.NoIdentityMatchError)):
		return nil, fault.New(fault.Denied, "", "%s", strings.TrimPrefix(err.Error(), "age: "))
	case err != nil:
		return nil, fault.New(fault.Invalid, "", "the file is damaged, or is not an exported profile")
	}
	return r, nil
}

// workFactor is the scrypt cost of a passphrase, as a logarithm. Zero selects age's default: one second and
// 256 MiB. Only tests set it.
var workFactor int

// maxWorkFactor limits the cost that a file can demand to 1 GiB.
const maxWorkFactor = 20

// writeProfileExport encrypts the output of write into f, and verifies the file.
func writeProfileExport(f *os.File, to []age.Recipient, back age.Identity, write func(io.Writer) error) error {
	debug.FreeOSMemory() // that of the password's Argon2
	sealed, err := age.Encrypt(f, to...)
	if err != nil {
		return err
	}
	debug.FreeOSMemory()
	wrote, read := sha256.New(), sha256.New()
	if err := errors.Join(write(io.MultiWriter(sealed, wrote)), sealed.Close(), f.Sync()); err != nil {
		return err
	}
	if _, err := f.Seek(0, io.SeekStart); err != nil {
		return err
	}
	opened, err := age.Decrypt(f, back)
	if err == nil {
		_, err = io.Copy(read, opened)
	}
	if err == nil && string(read.Sum(nil)) != string(wrote.Sum(nil)) {
		err = fault.New(fault.Corrupt, "read back", "the file differs from what was written")
	}
	return err
}

func (a *app) importCommand() *cobra.Command {
	var passphrase, identity string
	c := &cobra.Command{
		Use:   "import FILE",
		Short: "Create a profile from an exported file",
		Long: `import creates the profile that -p names. It is the exported device as it was at the time
of the export, so the original must no longer run anywhere.

The new profile has the password of the original, or the one in --password-file. If the
original's was in the system keyring, the passphrase of the file becomes the password.`,
		Example: `  sessionctl -p alice profile import alice.age
  sessionctl -p alice profile import alice.age --identity key.txt`,
		Args: exactly("FILE"),
		RunE: func(_ *cobra.Command, args []string) error {
			const what = "profile import"
			f, err := os.Open(args[0])
			if err != nil {
				return cli.Fail(what, err)
			}
			defer f.Close()
			ids, typed, err := a.exportIdentities(passphrase, identity)
			if err != nil {
				return err
			}
			stop := a.Waiting("reading " + args[0])
			r, err := openExport(f, ids)
			if err == nil {
				err = client.ImportWith(a.ProfileDir(), r, client.ImportOptions{Password: a.Password, ForKeyring: typed})
			}
			stop()
			if err != nil {
				return cli.Fail(what, cli.UserFile(err))
			}
			if err := a.protectImport(); err != nil {
				return cli.Fail(what+": imported, but no password was set", err, a.Self()+" password set")
			}
			a.Warn("this is a copy of the exported device: never run both. If the original is still in "+
				"use: %[1]s device link. If it was used after the export and is now lost: %[1]s device "+
				"resume", a.Self())
			return a.Answer("profile.imported", sessionapi.ProfileFile{Name: a.Profile, File: args[0]},
				func(w io.Writer, st render.Style) {
					fmt.Fprintf(w, "%s imported profile %s\n", st.Green("✓"), a.Profile)
				})
		},
	}
	c.Flags().StringVar(&passphrase, "passphrase-file", "", "`FILE` with the passphrase")
	c.Flags().StringVar(&identity, "identity", "", "`FILE` with the age identity that the file is encrypted to")
	return c
}

// protectImport says how an imported profile opens. If it needs no password, it offers to set one, because an export of release 0.7
// does not tell whether the original had one.
func (a *app) protectImport() error {
	switch locked := client.LockOf(a.ProfileDir()); {
	case a.Password != "":
	case locked != nil && locked.Entry != "":
		a.Say("Its password is in the system keyring of the original's machine. Elsewhere, the recovery phrase opens it.")
	case locked != nil:
		a.Say("It has the password of the original or, if that was in the system keyring, the passphrase of the file.")
	case !a.Yes && a.Permit("The imported profile has no password. Set one now?") == nil:
		password, err := a.NewPassword("The new password", "", "")
		if err != nil {
			return err
		}
		return client.SetPassword(a.ProfileDir(), "", password, "")
	default:
		a.Say("It has no password. To set one: %s password set", a.Self())
	}
	return nil
}

// exportIdentities returns the identities that decrypt a profile export, and its passphrase if it has one.
func (a *app) exportIdentities(passphrase, identity string) (ids []age.Identity, secret string, err error) {
	if identity != "" {
		b, err := input.ReadFile(identity, 64<<10)
		if err != nil {
			return nil, "", cli.Fail("read identity", err)
		}
		ids, err := age.ParseIdentities(bytes.NewReader(input.Lines(b)))
		if err != nil {
			return nil, "", cli.Fail("read identity", fault.New(fault.Invalid, "", "%s contains no age "+
				"identity", identity))
		}
		return ids, "", nil
	}
	if secret, err = a.ReadPassword("Passphrase of the file", passphrase, "--passphrase-file"); err != nil {
		return nil, "", err
	}
	ids, err = passphraseIdentities(secret)
	return ids, secret, err
}

func passphraseIdentities(secret string) (ids []age.Identity, err error) {
	for _, form := range input.Spellings(secret) {
		id, err := age.NewScryptIdentity(form)
		if err != nil {
			return nil, err
		}
		id.SetMaxWorkFactor(maxWorkFactor)
		ids = append(ids, cli.FrugalIdentity{Identity: id})
	}
	return ids, nil
}
