package client

import (
	"errors"
	"io"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/export"
	"github.com/starling-swarm/starling/client/internal/masterkey"
	"github.com/starling-swarm/starling/client/internal/profile"
	"github.com/starling-swarm/starling/internal/fault"
)

// IsBusy reports whether err means that another process has the profile open. For a cluster under load, see
// [ErrOverloaded].
func IsBusy(err error) bool { return errors.Is(err, profile.ErrInUse) }

// InUse reports whether a process has the profile in a directory open.
func InUse(dir string) bool { return profile.InUse(dir) }

// Locked is the error for a missing or wrong password. It matches ErrDenied. Its field Wrong is set if a
// password was given, and Entry names the password's entry in the system keyring, or is "" if the user types it.
type Locked = masterkey.Locked

// SetPassword sets or replaces the password of the profile in a directory; "" removes it. A forgotten
// password cannot be recovered. entry names the entry of the system keyring that stores it, in at most 255
// bytes, and is reported in Locked; "" means that the user types it. With an entry, the recovery phrase also serves
// as the password. Errors: NotFound (no account), an error for which IsBusy is true, *Locked, *Damage, Invalid.
func SetPassword(dir, old, password, entry string) error {
	if err := checkEntry(entry); err != nil {
		return err
	}
	return profile.SetPassword(dir, old, password, entry)
}

// SetPassword is the function SetPassword for the open profile.
func (c *Client) SetPassword(old, password, entry string) error {
	if err := checkEntry(entry); err != nil {
		return err
	}
	return c.profile.SetPassword(old, password, entry, c.core.Keys)
}

func checkEntry(entry string) error {
	if len(entry) > 255 {
		return fault.New(fault.Invalid, "set password", "entry of %d bytes, want at most 255", len(entry))
	}
	return nil
}

// LockOf returns the error with which the profile in a directory opens without a password, or nil if it needs none.
func LockOf(dir string) *Locked { return masterkey.LockOf(dir) }

// CheckPassword returns nil if password opens the profile, or if the profile has none. Errors: *Locked.
func (c *Client) CheckPassword(password string) error { return c.profile.CheckPassword(password) }

// Damage is the error for a profile file that is corrupt, truncated or missing; see [Repair]. Its field File has
// the name in the profile's directory, and Why a short description.
type Damage = profile.Damage

// Damage returns the damage found since the profile was opened, or nil. After damage the client is unusable,
// and its last results may be incomplete.
func (c *Client) Damage() error { return c.profile.Damage() }

// IsDiskFull reports whether err means that the local disk is full.
func IsDiskFull(err error) bool { return core.IsDiskFull(err) }

// Export writes the keys, messages and settings of the profile in a directory to w, unencrypted. Anyone with
// the export can act as this device. Errors: NotFound (no account), an error for which IsBusy is true,
// *Locked, *Damage, w's.
func Export(dir, password string, w io.Writer) error { return export.Write(dir, password, w) }

// Export is the function Export for the open profile, which can be running.
func (c *Client) Export(password string, w io.Writer) error {
	return export.WriteOpen(c.profile, password, w)
}

// Import creates a profile from the output of Export. It has the password of the original, unless release 0.7 or earlier made the
// export. It is the same device as the original, so only one of them may run afterwards. Errors: Exists (the directory holds an
// account), Corrupt, r's.
func Import(dir string, r io.Reader) error { return ImportWith(dir, r, ImportOptions{}) }

// ImportOptions configures ImportWith.
type ImportOptions struct {
	// Password, if set, replaces that of the original, which then need not be known.
	Password string
	// ForKeyring, if set, replaces a password that was in the system keyring, which another machine lacks.
	ForKeyring string
}

// ImportWith is Import with options.
func ImportWith(dir string, r io.Reader, o ImportOptions) error {
	return export.Import(dir, r, o.Password, o.ForKeyring)
}
