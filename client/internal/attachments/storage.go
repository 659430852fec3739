package attachments

import (
	"encoding/hex"
	"os"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/notify"
)

// StoredFile is a message's file that takes space in the profile.
type StoredFile struct {
	store.MessageFile
	ID    store.FileID // the name under which it is stored
	Bytes int64        // sealed; 0 in a result of Free if another message still has it
	Whole bool
}

// Stored returns the files that take space, once for each of their messages, newest first. Errors: those of the store.
func (c *Attachments) Stored() (out []StoredFile, err error) {
	present := map[string]bool{}
	for _, name := range c.listing() {
		present[name] = true
	}
	var all []store.MessageFile
	err = c.core.View(func(tx *store.Tx) error {
		all = tx.KeptFiles()
		return tx.Err()
	})
	for _, f := range all {
		if stored, ok := c.storedAs(f, present); ok {
			out = append(out, stored)
		}
	}
	return out, err
}

// storedAs finds a file among the names that are present.
func (c *Attachments) storedAs(f store.MessageFile, present map[string]bool) (StoredFile, bool) {
	for _, id := range []store.FileID{f.Reference, f.Name} {
		if present[hex.EncodeToString(id[:])] {
			return StoredFile{MessageFile: f, ID: id, Bytes: sealedSize(f.Size), Whole: true}, true
		}
	}
	for _, id := range []store.FileID{f.Name, f.Reference} {
		if !present[partPrefix+hex.EncodeToString(id[:])] {
			continue
		}
		if info, err := os.Stat(c.partPath(id)); err == nil && info.Size() > 0 {
			return StoredFile{MessageFile: f, ID: id, Bytes: info.Size(), Whole: info.Size() == sealedSize(f.Size)}, true
		}
	}
	return StoredFile{}, false
}

// Freeable returns the stored files of a conversation that wanted selects, except those that are yet to be sent.
// Errors: those of the store.
func (c *Attachments) Freeable(conversation string, wanted func(StoredFile) bool) (out []StoredFile, err error) {
	all, err := c.Stored()
	if err != nil {
		return nil, err
	}
	var unsent map[int64]bool
	err = c.core.View(func(tx *store.Tx) error {
		unsent = tx.UnsentWithFiles(conversation, c.core.Me)
		return tx.Err()
	})
	staying := map[store.FileID]bool{}
	for _, f := range all {
		if f.Conversation == conversation && !unsent[f.Seq] && wanted(f) {
			out = append(out, f)
		} else {
			staying[f.ID] = true
		}
	}
	for i, f := range out {
		if staying[f.ID] {
			out[i].Bytes = 0
		}
	}
	return out, err
}

// Free removes files of one conversation from the profile, and keeps the queue from downloading them again. Errors:
// those of the store.
func (c *Attachments) Free(files []StoredFile) error {
	mark := func() error {
		return c.core.Update(func(tx *store.Tx, fx *core.Effects) error {
			for _, f := range files {
				tx.FreeFile(f.MessageFile)
			}
			fx.Emit(core.Event{Kind: core.EventConversation, Conversation: files[0].Conversation})
			return tx.Err()
		})
	}
	if len(files) == 0 {
		return nil
	}
	err := mark()
	// On a full disk the store needs some of the space first.
	for i := 0; core.IsDiskFull(err) && i < len(files); i++ {
		if f := files[i]; f.Bytes > 0 {
			os.Remove(c.path(f.ID))
			os.Remove(c.partPath(f.ID))
			err = mark()
		}
	}
	if err != nil {
		return err
	}
	defer notify.Wake(c.queue.freed)
	return c.Purge()
}

// Keep undoes Free for the files with a key, because the user has asked for them. Errors: those of the store.
func (c *Attachments) Keep(name store.FileID) error {
	return c.core.UpdateLazy(func(tx *store.Tx, _ *core.Effects) error {
		tx.KeepFile(name)
		return tx.Err()
	})
}

// IsFreed reports whether the user has freed the files with a key.
func (c *Attachments) IsFreed(name store.FileID) (freed bool) {
	_ = c.core.View(func(tx *store.Tx) error { // the next write reports a failure
		freed = tx.IsFreed(name)
		return nil
	})
	return freed
}
