// Package repair makes a profile with damaged or missing files usable again.
package repair

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/starling-swarm/starling/client/internal/backups"
	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/docsync"
	"github.com/starling-swarm/starling/client/internal/masterkey"
	"github.com/starling-swarm/starling/client/internal/profile"
	"github.com/starling-swarm/starling/client/internal/secrets"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/fault"
)

// Repaired is the result of a repair of a profile.
type Repaired struct {
	Damaged  []string // names of the damaged or missing files; empty: nothing was changed
	Aside    string   // the directory that they were moved to; "": none is kept
	Keys     bool     // the device's keys survived; otherwise another device or the phrase is needed
	Messages int      // number of messages in the store
	Lost     bool     // part of the store was unreadable
}

// asidePrefix is the name prefix of the directories that hold damaged files.
const asidePrefix = "damaged-"

// repair is one call of Profile.
type repair struct {
	*profile.Profile
	Repaired
}

// Profile makes a profile with damaged or missing files usable again. It moves damaged files to a
// separate directory and rebuilds the store from all readable rows. Data that the cluster still has is
// refetched on the next connection. Errors: NotFound (there is no profile), profile.ErrInUse, Locked, those of the
// disk.
func Profile(dir, password string) (Repaired, error) {
	if held, err := profile.Holds(dir, profile.AccountFiles...); err != nil || !held {
		return Repaired{}, errors.Join(err, fault.New(fault.NotFound, "repair profile", "no account in %q", dir))
	}
	p, err := profile.Lock(dir)
	if err != nil {
		return Repaired{}, err
	}
	defer p.Unlock()
	r := &repair{Profile: p}
	k, err := profile.KeysOf(dir, password)
	if isDamage(err) {
		// Without the master key no file can ever be decrypted.
		return r.Repaired, r.setAside(masterkey.PlainFile, profile.AccountFiles...)
	}
	if err == nil { // the files of a newer release would look damaged
		err = store.CheckFormat(filepath.Join(dir, "store.db"), k.Store)
	}
	if err != nil {
		return r.Repaired, err
	}
	r.Secrets = secrets.New(filepath.Join(dir, "secrets"), k.Secrets)
	for _, name := range []string{"joiner", "phrase"} {
		if _, err := r.File(name).Load(); isDamage(profile.DamageOf(name, err)) {
			if err := r.setAside(name, name, name+".new"); err != nil {
				return r.Repaired, err
			}
		}
	}
	keys, err := core.LoadKeyring(r.Secrets)
	if isDamage(profile.DamageOf("secrets", err)) {
		err = r.setAside("secrets", "secrets", "secrets.new")
	}
	if err != nil && !errors.Is(err, fault.NotFound) {
		return r.Repaired, err
	}
	r.Keys = keys != nil
	return r.Repaired, r.repairStore(k, keys)
}

func isDamage(err error) bool {
	var d *profile.Damage
	return errors.As(err, &d)
}

// setAside moves files to the directory for damaged files and records name as damaged.
func (r *repair) setAside(name string, files ...string) error {
	const op = "keep damaged files"
	r.Repaired.Damaged = append(r.Repaired.Damaged, name)
	for _, f := range files {
		from := filepath.Join(r.Dir, f)
		if _, err := os.Lstat(from); errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if r.Aside == "" {
			aside := filepath.Join(r.Dir, asidePrefix+time.Now().UTC().Format("20060102-150405.000"))
			if err := os.Mkdir(aside, 0o700); err != nil {
				return fault.Wrap(fault.Internal, op, err)
			}
			r.Aside = aside
		}
		if err := os.Rename(from, filepath.Join(r.Aside, f)); err != nil {
			return fault.Wrap(fault.Internal, op, err)
		}
	}
	return nil
}

var storeFiles = []string{"store.db", "store.db-wal", "store.db-mark", "store.db-schema"}

func (r *repair) repairStore(k masterkey.FileKeys, keys *core.Keyring) error {
	path := filepath.Join(r.Dir, "store.db")
	messages, err := checkStore(path, k)
	r.Messages = messages
	if !isDamage(err) {
		return err
	}
	if err := r.setAside("store.db", storeFiles...); err != nil {
		return err
	}
	fresh, from := path+".new", r.newestStore()
	err = fault.New(fault.Corrupt, "", "") // nothing can be read
	if from != "" {
		var s store.Salvaged
		s, err = store.Salvage(from, fresh, k.Store)
		r.Messages, r.Lost = s.Messages, len(s.Gaps) > 0
	}
	switch {
	case err == nil:
		err = store.ReplaceWith(fresh, path)
	case errors.Is(err, fault.Corrupt):
		r.Messages, r.Lost, err = 0, true, nil
	}
	if err != nil {
		return err
	}
	db, err := store.Open(path, k.Store)
	if err != nil {
		return err
	}
	err = errors.Join(db.Update(func(tx *store.Tx) error { return scheduleRefetch(tx, keys) }), db.Close())
	if err != nil || r.Lost {
		return err
	}
	return r.discardStore(filepath.Dir(from))
}

// discardStore removes a damaged store that was salvaged whole. It would keep the messages that are deleted or disappear later.
func (r *repair) discardStore(aside string) error {
	for _, name := range storeFiles {
		if err := os.RemoveAll(filepath.Join(aside, name)); err != nil {
			return fault.Wrap(fault.Internal, "remove damaged store", err)
		}
	}
	if os.Remove(aside) == nil && aside == r.Aside { // it fails if there are other damaged files
		r.Aside = ""
	}
	return nil
}

// checkStore verifies a whole store and returns its number of messages.
func checkStore(path string, k masterkey.FileKeys) (messages int, err error) {
	if info, err := os.Stat(path); errors.Is(err, fs.ErrNotExist) || err == nil && info.Size() == 0 {
		return 0, profile.MissingFile("store.db")
	}
	db, err := store.Open(path, k.Store)
	if err != nil {
		return 0, profile.DamageOf("store.db", err)
	}
	if err = db.Check(); err == nil {
		err = db.View(func(tx *store.Tx) error {
			messages = tx.CountMessages()
			return nil
		})
	}
	return messages, profile.DamageOf("store.db", errors.Join(err, db.Close()))
}

// newestStore returns the path of the store to salvage, which this or an interrupted repair set aside, or "".
func (r *repair) newestStore() string {
	found, _ := filepath.Glob(filepath.Join(r.Dir, asidePrefix+"*", "store.db"))
	if len(found) == 0 {
		return ""
	}
	return slices.Max(found)
}

// scheduleRefetch makes a store that lost rows reapply everything that the cluster still has.
func scheduleRefetch(tx *store.Tx, keys *core.Keyring) error {
	tx.DropOrphans()
	if keys != nil {
		id := keys.Account()
		profile.MetaAccount.Set(tx, id[:])
	}
	hasAccount := keys != nil && keys.InUse()
	if profile.MetaStage.Get(tx) == nil && (hasAccount || tx.CountMessages() > 0) {
		profile.MetaStage.Set(tx, []byte(profile.StageReady))
	}
	core.Refetch(tx, keys)
	docsync.MetaSnapshot.Set(tx, nil)
	docsync.MetaMend.Set(tx, true)
	backups.MetaBackupSeen.Drop(tx) // lost messages must not count as deleted
	return tx.Err()
}
