// Package profile opens the directory that holds one device: its lock, its keys, the store and the files of secrets. It owns
// the store's record of the profile's stage, account and cluster. Layout: docs/internals/formats/profile.md.
package profile

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/gofrs/flock"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/masterkey"
	"github.com/starling-swarm/starling/client/internal/secrets"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
)

// The stages of a profile. An empty one has none.
const (
	StageNew     = "new"     // creating an account, which may be published already
	StageRestore = "restore" // joining or recovering an account with its phrase
	StageLink    = "link"    // showing an invitation, or joining the account that accepted it
	StageReady   = "ready"
)

// Profile is a locked profile directory: the lock, the master key, the database and the secrets file.
type Profile struct {
	Dir     string
	DB      *store.DB // a running client uses it only through core.Core, which keeps its caches in step
	Secrets *secrets.File

	lock fileLock
}

type fileLock interface {
	TryLock() (bool, error)
	Unlock() error
}

// ErrInUse is returned when another process has the profile open.
var ErrInUse = errors.New("store busy: another process has this profile open")

// Open locks and opens the profile in dir. password is ignored if the profile has none. Errors:
// NotFound (it has no account), Locked, Damage, those of the operating system.
func Open(dir, password string) (*Profile, error) {
	held, err := Holds(dir, masterkey.PlainFile, masterkey.LockedFile, "secrets", "store.db", "joiner")
	if err != nil {
		return nil, err
	}
	if !held {
		return nil, fault.New(fault.NotFound, "open profile", "no account in %q", dir)
	}
	return lockProfile(dir, password)
}

// Holds reports whether dir contains any of the named files.
func Holds(dir string, names ...string) (bool, error) {
	for _, name := range names {
		_, err := os.Lstat(filepath.Join(dir, name))
		if err == nil {
			return true, nil
		}
		if !errors.Is(err, fs.ErrNotExist) {
			return false, fault.Wrap(fault.Internal, "open profile", err)
		}
	}
	return false, nil
}

// Make creates and locks the directory of a new profile, keeping any existing contents. Errors:
// Invalid (the directory cannot be created), Locked, Damage.
func Make(dir, password string) (*Profile, error) {
	if dir == "" {
		return nil, fault.New(fault.Invalid, "make profile", "no directory given")
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, fault.Wrap(fault.Invalid, "make profile", err)
	}
	return lockProfile(dir, password)
}

func lockProfile(dir, password string) (*Profile, error) {
	p, err := Lock(dir)
	if err != nil {
		return nil, err
	}
	if err := p.open(password); err != nil {
		p.lock.Unlock()
		return nil, err
	}
	return p, nil
}

// InUse reports whether a process has the profile in dir open.
func InUse(dir string) bool {
	lock := flock.New(filepath.Join(dir, "lock"), flock.SetFlag(os.O_RDONLY))
	free, err := lock.TryRLock()
	_ = lock.Close()
	return err == nil && !free
}

// Lock locks the profile in dir, and opens none of its files. Errors: Exists (ErrInUse), Denied (it is another
// user's), Internal.
func Lock(dir string) (*Profile, error) {
	if err := checkOwner(dir); err != nil {
		return nil, err
	}
	p := &Profile{Dir: dir, lock: newLock(filepath.Join(dir, "lock"))}
	held, err := p.lock.TryLock()
	if err != nil {
		return nil, fault.Wrap(fault.Internal, "lock profile", err)
	}
	if !held {
		return nil, fault.Wrap(fault.Exists, "open profile", ErrInUse)
	}
	return p, nil
}

// Unlock releases a profile whose store is not open.
func (p *Profile) Unlock() error { return p.lock.Unlock() }

func (p *Profile) open(password string) error {
	k, err := KeysOf(p.Dir, password)
	if err != nil {
		return err
	}
	p.Secrets = secrets.New(filepath.Join(p.Dir, "secrets"), k.Secrets)
	// The store is created before any secret is written, so a secret without a store means that it was lost.
	if info, err := os.Stat(filepath.Join(p.Dir, "store.db")); err == nil && info.Size() == 0 ||
		errors.Is(err, fs.ErrNotExist) {
		had, err := Holds(p.Dir, "secrets", "secrets.new", "joiner", PhraseFile)
		if had {
			err = MissingFile("store.db")
		}
		if err != nil {
			return err
		}
	}
	p.DB, err = store.Open(filepath.Join(p.Dir, "store.db"), k.Store)
	return DamageOf("store.db", err)
}

// NewCore is core.New with the profile's directory, store and secrets in cfg.
func (p *Profile) NewCore(cfg core.Config) (*core.Core, error) {
	cfg.Dir, cfg.Store, cfg.Secrets = p.Dir, p.DB, p.Secrets
	return core.New(cfg)
}

// Close releases the profile. Errors: Internal.
func (p *Profile) Close() error { return p.release(errors.Join(p.DB.Close(), p.KeepUpgrade())) }

// KeepUpgrade makes a migration of the store final. Errors: Internal.
func (p *Profile) KeepUpgrade() error { return p.DB.KeepUpgrade() }

// Abandon releases a profile that failed to open, and undoes a migration of its store so that the earlier
// release can still read it. Errors: Internal.
func (p *Profile) Abandon() error { return p.release(p.DB.Abandon()) }

func (p *Profile) release(err error) error {
	if uerr := p.lock.Unlock(); err == nil && uerr != nil {
		err = fault.Wrap(fault.Internal, "close profile", uerr)
	}
	return err
}

// AccountFiles lists an account's files in its profile. They are removed in this order, so that the rest
// opens after a crash: the mark precedes its store, and the key is last.
var AccountFiles = []string{"secrets", "secrets.new", "joiner", "joiner.new", PhraseFile, PhraseFile + ".new",
	"store.db-mark", "store.db", "store.db-wal", "store.db-schema", "network", proxyFile, proxyFile + ".new", core.FilesDir,
	masterkey.RescueFile, masterkey.PlainFile, masterkey.LockedFile}

// PhraseFile is the profile's file for the recovery phrase, if it is kept.
const PhraseFile = "phrase"

// Wipe removes the files of an unfinished account and closes the profile: see Vacant.
func (p *Profile) Wipe() error {
	first := errors.Join(p.DB.Close(), p.KeepUpgrade())
	for _, name := range append([]string{"store.db-reserve"}, AccountFiles...) {
		if err := os.RemoveAll(filepath.Join(p.Dir, name)); err != nil && first == nil {
			first = fault.Wrap(fault.Internal, "wipe profile", err)
		}
	}
	if err := p.lock.Unlock(); err != nil && first == nil {
		first = fault.Wrap(fault.Internal, "wipe profile", err)
	}
	return first
}

// Stage returns the profile's stage, "" for an empty one. Errors: Damage, Internal.
func (p *Profile) Stage() (s string, err error) {
	err = p.DB.View(func(tx *store.Tx) error {
		s = string(MetaStage.Get(tx))
		return nil
	})
	return s, DamageOf("store.db", err)
}

// Account returns the profile's account ID even if its keys are gone, or zero if it is not recorded.
func (p *Profile) Account() (id ident.AccountID) {
	p.DB.View(func(tx *store.Tx) error {
		if b := MetaAccount.Get(tx); len(b) == len(id) {
			id = ident.AccountID(b)
		}
		return nil
	})
	return id
}

// Damaged returns a channel that is closed once the store is found to be damaged and unusable: see Damage.
func (p *Profile) Damaged() <-chan struct{} { return p.DB.Damaged() }

// Damage returns the damage found since the profile was opened, or nil.
func (p *Profile) Damage() error { return DamageOf("store.db", p.DB.Damage()) }

// SetStage records the progress of creating an account or a device. Errors: Internal.
func (p *Profile) SetStage(s string) error {
	return p.DB.Update(func(tx *store.Tx) error {
		MetaStage.Set(tx, []byte(s))
		return nil
	})
}

// Joiner returns the file that holds the keys of a device that shows an invitation.
func (p *Profile) Joiner() *secrets.File { return p.File("joiner") }

// File returns a further secret file of the profile, encrypted with the same key as Secrets.
func (p *Profile) File(name string) *secrets.File {
	return p.Secrets.Beside(filepath.Join(p.Dir, name))
}

// SetHook calls f around each step of a commit of the store, for crash tests: see store.DB.SetHook.
func (p *Profile) SetHook(f func(point string) error) { p.DB.SetHook(f) }

// Erased returns a channel that receives a value after messages were deleted: see store.DB.Erased.
func (p *Profile) Erased() <-chan struct{} { return p.DB.Erased() }

// Prepare runs a transaction before NewCore, while no cache exists that it could outdate.
func (p *Profile) Prepare(f func(*store.Tx) error) error { return p.DB.Update(f) }

// PagesRead returns how many pages of the store were read since Open.
func (p *Profile) PagesRead() int64 { return p.DB.PagesRead() }

// MakeRoom frees some space for a deletion: see store.DB.MakeRoom.
func (p *Profile) MakeRoom() { p.DB.MakeRoom() }

// Shrink gives the space of deleted rows back to the disk. Errors: those of store.DB.Shrink.
func (p *Profile) Shrink(room func() int64) error { return p.DB.Shrink(room) }

// Keyring reads the device's secrets. Errors: NotFound (there are none), Damage.
func (p *Profile) Keyring() (*core.Keyring, error) {
	k, err := core.LoadKeyring(p.Secrets)
	if err != nil {
		return nil, DamageOf("secrets", err)
	}
	return k, DamageOf("store.db", p.DB.View(func(tx *store.Tx) error {
		k.LoadCopied(tx)
		return tx.Err()
	}))
}

// Vacant reports whether the profile can be wiped without loss: it has no messages and no keys that belong,
// or may soon belong, to an account. A new account whose phrase was never shown counts as vacant. Errors:
// Damage, Internal.
func (p *Profile) Vacant() (bool, error) {
	stage, err := p.Stage()
	if err != nil || stage == StageNew {
		return err == nil, err
	}
	keys, err := core.LoadKeyring(p.Secrets)
	if err != nil && !errors.Is(err, fault.NotFound) {
		return false, DamageOf("secrets", err)
	}
	if err == nil && keys.InUse() {
		return false, nil
	}
	messages := 0
	err = p.DB.View(func(tx *store.Tx) error {
		messages = tx.CountMessages()
		return nil
	})
	return messages == 0, DamageOf("store.db", err)
}

// OutOfStep reports whether the cluster or the contacts may have other keys of the account than this profile.
func (p *Profile) OutOfStep() bool { return core.Restoring(p.DB) || core.MayBeBehind(p.DB) }
