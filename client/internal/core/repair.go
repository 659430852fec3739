package core

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/starling-swarm/starling/client/internal/secrets"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
)

// Repaired says what RepairProfile found, and what it did.
type Repaired struct {
	Damaged  []string // names of the files that were damaged or gone; none: nothing was changed
	Aside    string   // the directory that has them now, as they were; "": there was nothing to keep
	Keys     bool     // the device's keys are there; without them only the account's other devices or its phrase help
	Messages int      // that are here
	Lost     bool     // something of the store could not be read
}

// asidePrefix begins the names of directories of damaged files.
const asidePrefix = "damaged-"

// repair is one call of RepairProfile.
type repair struct {
	Profile
	Repaired
}

// RepairProfile makes a profile usable whose files are damaged or gone. The damaged ones are kept in a
// directory of their own; of the store a new one is made with all that can be read. What the cluster still
// has comes again with the next connection. Errors: NotFound (there is no profile), ErrBusy, Locked, those of
// the disk.
func RepairProfile(dir, password string) (Repaired, error) {
	r := &repair{Profile: Profile{Dir: dir}}
	if held, err := holds(dir, accountFiles...); err != nil || !held {
		return r.Repaired, errors.Join(err, fault.New(fault.NotFound, "repair profile", "no account in %q", dir))
	}
	if err := r.hold(); err != nil {
		return r.Repaired, err
	}
	defer r.lock.Unlock()
	k, err := KeysOf(dir, password)
	if isDamage(err) {
		// Nothing opens without it, now or ever.
		return r.Repaired, r.setAside("key", accountFiles...)
	}
	if err == nil { // the files of a newer release would look damaged
		err = store.CheckFormat(filepath.Join(dir, "store.db"), k.Store)
	}
	if err != nil {
		return r.Repaired, err
	}
	r.Secrets = secrets.New(filepath.Join(dir, "secrets"), k.Secrets)
	for _, name := range []string{"joiner", "phrase"} {
		if _, err := r.File(name).Load(); isDamage(DamageOf(name, err)) {
			if err := r.setAside(name, name, name+".new"); err != nil {
				return r.Repaired, err
			}
		}
	}
	keys, err := LoadKeyring(r.Secrets)
	if isDamage(err) {
		err = r.setAside("secrets", "secrets", "secrets.new")
	}
	if err != nil && !errors.Is(err, fault.NotFound) {
		return r.Repaired, err
	}
	r.Keys = keys != nil
	return r.Repaired, r.repairStore(k, keys)
}

func isDamage(err error) bool {
	var d *Damage
	return errors.As(err, &d)
}

// setAside moves files to where damaged ones are kept, and notes that name is one.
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

func (r *repair) repairStore(k ProfileKeys, keys *Keyring) error {
	path := filepath.Join(r.Dir, "store.db")
	messages, err := checkStore(path, k)
	if r.Messages = messages; !isDamage(err) {
		return err
	}
	if err := r.setAside("store.db", storeFiles...); err != nil {
		return err
	}
	fresh := path + ".new"
	err = fault.New(fault.Corrupt, "", "") // nothing can be read
	if from := r.newestStore(); from != "" {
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
	return errors.Join(db.Update(func(tx *store.Tx) error { return scheduleRefetch(tx, keys) }), db.Close())
}

// checkStore reads all of a store.
func checkStore(path string, k ProfileKeys) (messages int, err error) {
	if info, err := os.Stat(path); errors.Is(err, fs.ErrNotExist) || err == nil && info.Size() == 0 {
		return 0, MissingFile("store.db")
	}
	db, err := store.Open(path, k.Store)
	if err != nil {
		return 0, DamageOf("store.db", err)
	}
	if err = db.Check(); err == nil {
		err = db.View(func(tx *store.Tx) error {
			messages = tx.CountMessages()
			return nil
		})
	}
	return messages, DamageOf("store.db", errors.Join(err, db.Close()))
}

// newestStore returns the damaged store that is to be read: one that was set aside now, or by a repair that
// was interrupted; "" if there is none.
func (r *repair) newestStore() string {
	found, _ := filepath.Glob(filepath.Join(r.Dir, asidePrefix+"*", "store.db"))
	if len(found) == 0 {
		return ""
	}
	return slices.Max(found)
}

// scheduleRefetch has a store that lost rows apply anew what the cluster still has.
func scheduleRefetch(tx *store.Tx, keys *Keyring) error {
	tx.DropOrphans()
	var first envelope.Seq
	if keys != nil {
		keys.Read(func(s *account.State) { first = s.FirstSeq() })
		// what was read may be older than the cluster
		if p := fenceRecordOf(tx, keys.Device()); p.state != fenceLost {
			p.state = fenceTakeOver
			p.save(tx)
		}
		id := keys.Account()
		tx.SetMeta(store.MetaAccount, id[:])
	}
	if tx.Meta(store.MetaStage) == nil && (keys != nil && keys.inUse() || tx.CountMessages() > 0) {
		tx.SetMeta(store.MetaStage, []byte(StageReady))
	}
	tx.SetMeta(UnconfirmedKey, nil)
	tx.SetNumber(CursorKey, uint64(first))
	tx.SetMeta(store.MetaSnapshot, nil)
	tx.SetNumber(store.MetaMend, 1)
	return tx.Err()
}
