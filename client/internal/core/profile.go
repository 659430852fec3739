package core

import (
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"reflect"

	"github.com/gofrs/flock"

	"github.com/starling-swarm/starling/client/internal/secrets"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
)

const StageNew = "new" // creating an account, which may be published already

const StageRestore = "restore" // joining or recovering an account

const StageReady = "ready"

// Profile is a locked profile directory: the lock, the master key, the database and the secrets file.
type Profile struct {
	Dir     string
	lock    fileLock
	db      *store.DB
	Secrets *secrets.File
}

type fileLock interface {
	TryLock() (bool, error)
	Unlock() error
}

// ErrBusy is returned when another process has the profile open.
var ErrBusy = errors.New("store busy: another process has this profile open")

// OpenProfile locks and opens the profile in dir. password is ignored if the profile has none. Errors:
// NotFound (it has no account), Locked, Damage, those of the operating system.
func OpenProfile(dir, password string) (*Profile, error) {
	held, err := holds(dir, "key", lockedKey, "secrets", "store.db", "joiner")
	if err != nil {
		return nil, err
	}
	if !held {
		return nil, fault.New(fault.NotFound, "open profile", "no account in %q", dir)
	}
	return lockProfile(dir, password)
}

// holds reports whether dir contains any of the named files.
func holds(dir string, names ...string) (bool, error) {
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

// MakeProfile creates and locks the directory of a new profile, keeping any existing contents. Errors:
// Invalid (the directory cannot be created), Locked, Damage.
func MakeProfile(dir, password string) (*Profile, error) {
	if dir == "" {
		return nil, fault.New(fault.Invalid, "make profile", "no directory given")
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, fault.Wrap(fault.Invalid, "make profile", err)
	}
	return lockProfile(dir, password)
}

func lockProfile(dir, password string) (*Profile, error) {
	p := &Profile{Dir: dir}
	if err := p.hold(); err != nil {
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

func (p *Profile) hold() error {
	p.lock = newLock(filepath.Join(p.Dir, "lock"))
	held, err := p.lock.TryLock()
	if err != nil {
		return fault.Wrap(fault.Internal, "lock profile", err)
	}
	if !held {
		return fault.Wrap(fault.Exists, "open profile", ErrBusy)
	}
	return nil
}

func (p *Profile) open(password string) error {
	k, err := KeysOf(p.Dir, password)
	if err != nil {
		return err
	}
	p.Secrets = secrets.New(filepath.Join(p.Dir, "secrets"), k.Secrets)
	// The store is created before any secret is written, so a secret without a store means that it was lost.
	if info, err := os.Stat(filepath.Join(p.Dir, "store.db")); err == nil && info.Size() == 0 ||
		errors.Is(err, fs.ErrNotExist) {
		had, err := holds(p.Dir, "secrets", "secrets.new", "joiner", PhraseFile)
		if had {
			err = MissingFile("store.db")
		}
		if err != nil {
			return err
		}
	}
	p.db, err = store.Open(filepath.Join(p.Dir, "store.db"), k.Store)
	return DamageOf("store.db", err)
}

// Close releases the profile. Errors: Internal.
func (p *Profile) Close() error { return p.release(errors.Join(p.db.Close(), p.KeepUpgrade())) }

// KeepUpgrade makes a migration of the store final. Errors: Internal.
func (p *Profile) KeepUpgrade() error { return p.db.KeepUpgrade() }

// Abandon releases a profile that failed to open, and undoes a migration of its store so that the earlier
// release can still read it. Errors: Internal.
func (p *Profile) Abandon() error { return p.release(p.db.Abandon()) }

func (p *Profile) release(err error) error {
	if uerr := p.lock.Unlock(); err == nil && uerr != nil {
		err = fault.Wrap(fault.Internal, "close profile", uerr)
	}
	return err
}

// accountFiles lists an account's files in its profile. They are removed in this order, so that the rest
// opens after a crash: the mark precedes its store, and the key is last.
var accountFiles = []string{"secrets", "secrets.new", "joiner", "joiner.new", PhraseFile, PhraseFile + ".new",
	"store.db-mark", "store.db", "store.db-wal", "store.db-schema", "network", proxyFile, proxyFile + ".new", FilesDir,
	"key", lockedKey}

// PhraseFile is the profile's file for the recovery phrase, if it is kept.
const PhraseFile = "phrase"

// FilesDir is the profile's subdirectory for encrypted files.
const FilesDir = "files"

// Wipe removes the files of an unfinished account and closes the profile: see Vacant.
func (p *Profile) Wipe() error {
	first := errors.Join(p.db.Close(), p.KeepUpgrade())
	for _, name := range accountFiles {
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
	err = p.db.View(func(tx *store.Tx) error {
		s = string(tx.Meta(store.MetaStage))
		return nil
	})
	return s, DamageOf("store.db", err)
}

// Keyring reads the device's secrets. Errors: NotFound (there are none), Damage.
func (p *Profile) Keyring() (*Keyring, error) {
	k, err := LoadKeyring(p.Secrets)
	if err != nil {
		return nil, err
	}
	return k, DamageOf("store.db", p.db.View(func(tx *store.Tx) error {
		k.copied.Store(fenceRecordOf(tx, k.Device()).state == fenceLost)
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
	keys, err := LoadKeyring(p.Secrets)
	if err != nil && !errors.Is(err, fault.NotFound) {
		return false, err
	}
	if err == nil && keys.inUse() {
		return false, nil
	}
	messages := 0
	err = p.db.View(func(tx *store.Tx) error {
		messages = tx.CountMessages()
		return nil
	})
	return messages == 0, DamageOf("store.db", err)
}

// Account returns the profile's account ID even if its keys are gone, or zero if it is not recorded.
func (p *Profile) Account() (id ident.AccountID) {
	p.db.View(func(tx *store.Tx) error {
		if b := tx.Meta(store.MetaAccount); len(b) == len(id) {
			id = ident.AccountID(b)
		}
		return nil
	})
	return id
}

// Damaged returns a channel that is closed once the store is found to be damaged and unusable: see Damage.
func (p *Profile) Damaged() <-chan struct{} { return p.db.Damaged() }

// Damage returns the damage found since the profile was opened, or nil.
func (p *Profile) Damage() error { return DamageOf("store.db", p.db.Damage()) }

// SetStage records the progress of creating an account or a device. Errors: Internal.
func (p *Profile) SetStage(s string) error {
	return p.db.Update(func(tx *store.Tx) error {
		tx.SetMeta(store.MetaStage, []byte(s))
		return nil
	})
}

// Cluster returns the pinned cluster file after updating it from given, or pins given. keys, which are nil if
// the device has none yet, must belong to the same cluster.
func (p *Profile) Cluster(given *directory.ClusterFile, keys *Keyring) (*directory.ClusterFile, error) {
	var pinned []byte
	err := p.db.View(func(tx *store.Tx) error {
		pinned = tx.Meta(store.MetaCluster)
		return nil
	})
	if err != nil {
		return nil, err
	}
	var old *directory.ClusterFile
	if pinned != nil {
		old = new(directory.ClusterFile)
		if err := json.Unmarshal(pinned, old); err != nil {
			return nil, fault.Wrap(fault.Corrupt, "open profile", err)
		}
	}
	switch {
	case given == nil && old == nil:
		return nil, fault.New(fault.Invalid, "open profile", "no cluster given")
	case given == nil:
		return old, nil
	case old != nil && old.ID != given.ID:
		return nil, fault.New(fault.Denied, "open profile",
			"the profile belongs to cluster %q (%s), not to %q (%s)",
			old.Name, old.ID.String()[:8], given.Name, given.ID.String()[:8])
	case old != nil && old.RootKey() != given.RootKey(): // only the user may change it; see SetCluster
		return old, nil
	case old == nil && keys != nil:
		if m, err := account.MailboxOf(keys.Account(), given.ID); err != nil || m != keys.Mailbox() {
			return nil, errors.Join(err, fault.New(fault.Denied, "open profile",
				"the profile belongs to another cluster than %q (%s)", given.Name, given.ID.String()[:8]))
		}
	}
	if reflect.DeepEqual(given, old) {
		return given, nil
	}
	return given, p.SetCluster(given)
}

// SetCluster pins a file of the profile's cluster, whatever its root key.
func (p *Profile) SetCluster(file *directory.ClusterFile) error {
	b, err := json.Marshal(file)
	if err != nil {
		return fault.Wrap(fault.Invalid, "store cluster file", err)
	}
	return p.db.Update(func(tx *store.Tx) error {
		tx.SetMeta(store.MetaCluster, b)
		return nil
	})
}

// StageLink is the stage of a profile whose device shows an invitation or is joining the account that
// accepted it.
const StageLink = "link"

// Joiner returns the file that holds the keys of a device that shows an invitation.
func (p *Profile) Joiner() *secrets.File { return p.File("joiner") }

// File returns a further secret file of the profile, encrypted with the same key as Secrets.
func (p *Profile) File(name string) *secrets.File {
	return p.Secrets.Beside(filepath.Join(p.Dir, name))
}

// SetHook calls f around each step of a commit of the store, for crash tests: see store.DB.SetHook.
func (p *Profile) SetHook(f func(point string) error) { p.db.SetHook(f) }

// GroupTaskScheduled calls [store.DB.GroupTaskScheduled].
func (p *Profile) GroupTaskScheduled() <-chan struct{} { return p.db.GroupTaskScheduled() }
