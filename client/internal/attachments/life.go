package attachments

import (
	"os"
	"time"

	"github.com/starling-swarm/starling/client/internal/content"
	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
)

// A file is uploaded before its message, but must last as long after the message is stored as the message says. It
// therefore gets spare time. If the message waits for longer, the file is uploaded again, with twice that wait to spare.
const (
	firstSpare = core.Day
	mostSpare  = directory.KeepMargin * core.Day
)

// MostDays returns the maximum number of days that nodes keep a file.
func (c *Attachments) MostDays() int { return c.core.Net.Directory().FileDays() }

// usualLife returns the life of a file whose sender has chosen none, and whose message does not disappear.
func (c *Attachments) usualLife() time.Duration {
	return time.Duration(min(c.core.KeepDays(), c.MostDays())) * core.Day
}

// longestUpload returns the maximum TTL of an upload.
func (c *Attachments) longestUpload() time.Duration {
	return time.Duration(c.core.Net.Directory().UploadDays()) * core.Day
}

func seconds(d time.Duration) uint32 { return uint32(d / time.Second) }

// SetLife sets the file's TTL on the nodes to d instead of its message's, unless that disappears sooner.
func (t *SealedFile) SetLife(d time.Duration) {
	t.row.TTL = seconds(d)
	if d > 0 {
		t.File.KeepSeconds = t.row.TTL
	}
}

// Prolong adds to the usual life of a file the time until the message for which it is uploaded is due.
func (c *Attachments) Prolong(t *SealedFile, wait time.Duration) {
	t.File.KeepSeconds = seconds(min(c.usualLife()+wait, c.longestUpload()))
}

// promised returns how long after its storing a message says that the file lasts.
func (c *Attachments) promised(m *store.Message, id store.FileID) (life time.Duration) {
	body, _ := content.DecodeBody(m.Body)
	for _, a := range content.Attachments(body) {
		if idOf(keyOf(a)) == id {
			life = max(life, content.Kept(a))
		}
	}
	return min(life, c.longestUpload())
}

// firstTTL returns the TTL of a file's first upload: that of its longest-lived message, within the cluster's limit.
func (c *Attachments) firstTTL(f store.SentFile) (ttl uint32) {
	c.core.View(func(tx *store.Tx) error {
		for _, id := range tx.SentFileUses(f.ID) {
			if m, ok := tx.MessageOf(c.core.Me, id); ok {
				most := f.TTL
				if most == 0 {
					most = seconds(max(c.usualLife(), c.promised(&m, f.ID)) + firstSpare)
				}
				ttl = max(ttl, content.Life(m.Body, most))
			}
		}
		return nil
	})
	return max(ttl, 60)
}

// Renew schedules a new upload of the files that would expire too soon if their message were sent now, and reports
// whether the message must wait for them.
func (c *Attachments) Renew(tx *store.Tx, fx *core.Effects, id ident.MessageID) (waits bool) {
	m, ok := tx.MessageOf(c.core.Me, id)
	if !ok {
		return false
	}
	now := unixms.Of(fx.Now)
	body, _ := content.DecodeBody(m.Body)
	for _, a := range content.Attachments(body) {
		f, ok := tx.SentFile(idOf(keyOf(a)))
		if !ok || f.StoredAt == 0 {
			continue
		}
		life := c.promised(&m, f.ID)
		if content.Life(m.Body, seconds(life+time.Minute)) < seconds(life+time.Minute) || !aged(f, life, now) {
			continue // the timer of a disappearing message has run during the wait
		}
		if _, err := os.Stat(c.path(f.ID)); err != nil && !expired(f, c.core.NowMS()) {
			continue // a shorter life is better than no file
		}
		spare := min(2*now.Sub(f.BegunAt), mostSpare)
		f.TTL = max(f.TTL, seconds(life+spare))
		f.BegunAt, f.Stored, f.StoredAt = now, 0, 0
		tx.SaveSentFile(f)
		fx.Then(c.Wake)
		waits = true
	}
	return waits
}

// aged reports whether an uploaded file has too little of a promised life left. A shortened life has no spare time,
// and may lose a quarter.
func aged(f store.SentFile, life time.Duration, now unixms.Time) bool {
	spare := time.Duration(f.TTL)*time.Second - life
	if spare < firstSpare {
		return now.Sub(f.StoredAt) > max(spare, min(life, life+spare)/4)
	}
	return now.Sub(f.BegunAt) > spare
}

// expired reports whether a file has expired on the nodes.
func expired(f store.SentFile, now unixms.Time) bool {
	return f.StoredAt != 0 && now > f.StoredAt+1000*unixms.Time(f.TTL)
}

// expiredByOrder reports whether an admin has deleted an uploaded file, and no message has needed it since.
func (c *Attachments) expiredByOrder(tx *store.Tx, f store.SentFile) bool {
	d := c.core.Net.Directory()
	if d == nil || f.StoredAt == 0 {
		return false
	}
	// Each verification advances the file's own times, so those of its messages count where they are earlier.
	var last unixms.Time
	for _, id := range tx.SentFileUses(f.ID) {
		m, ok := tx.MessageOf(c.core.Me, id)
		switch {
		case ok && m.StoredAt != 0:
			last = max(last, min(m.StoredAt, f.StoredAt))
		case ok && m.State == store.StateQueued:
			return false
		default:
			last = f.StoredAt
		}
	}
	return d.Expired.Cover(min(f.BegunAt, last), last)
}

// over reports whether a file has expired, and no message that may yet be sent needs it uploaded again.
func (c *Attachments) over(tx *store.Tx, f store.SentFile) bool {
	if !expired(f, c.core.CappedTime(tx)) { // a clock that is ahead must not make the device forget an upload
		return false
	}
	for _, id := range tx.SentFileUses(f.ID) {
		m, ok := tx.MessageOf(c.core.Me, id)
		failedUnstored := m.State == store.StateFailed && m.StoredAt == 0
		unsent := m.State == store.StateQueued || failedUnstored
		if ok && !m.Deleted && unsent {
			return false
		}
	}
	return true
}
