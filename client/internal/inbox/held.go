package inbox

import (
	"github.com/starling-swarm/starling/client/internal/content"
	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/devicesync"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

// keptAtOnce bounds the envelopes that KeepHeld has in memory.
const keptAtOnce = 64

// HoldUnverified stores mail from an unverified sender outside any conversation.
func (c *Inbox) HoldUnverified(tx *store.Tx, fx *core.Effects, m *Mail) error {
	env := m.Envelope
	if m.Sender == c.core.Me || c.convs.IsCleared(tx, &store.Message{Conversation: m.Sender.String(),
		MailboxSeq: env.Seq, StoredAt: env.StoredAt}) {
		return tx.Err() // the account's own certificates precede its mail in this mailbox
	}
	if tx.WasSeen(m.Sender, m.ID) {
		return tx.Err()
	}
	claim := &Claim{Sender: m.Sender, Body: m.Body, StoredAt: env.StoredAt}
	awaited := m.From.Approved || m.From.Named || c.knows(tx, &m.From) || c.hasCredential(tx, claim)
	held := store.UnverifiedMessage{Seq: env.Seq, Sender: m.Sender, ID: m.ID, Text: m.Body.GetText().GetText(),
		SentAt: content.Capped(m.SentAt, env.StoredAt), ReceivedAt: unixms.Of(fx.Now), Envelope: env.Encode(),
		ExpiresAt: expiryOf(m.Body.GetExpire(), env.StoredAt)}
	withdrawn := false
	if !awaited && !m.Late {
		held.Text = c.requestText(tx, claim)
		withdrawn = withdrawHeld(tx, claim)
	}
	tx.AddUnverified(held)
	if held.Text != "" || withdrawn {
		id := m.Sender
		fx.Emit(core.Event{Kind: core.EventContact, Contact: &id})
	}
	if held.ExpiresAt != 0 {
		fx.Then(c.convs.Timed.Fire)
	}
	if awaited || c.doubtsPin(tx, &m.From) {
		fx.Then(c.Verify)
	}
	return tx.Err()
}

// expiryOf returns when a message disappears whose timer starts as it is stored, and 0 for other messages.
func expiryOf(t *bodyv1.Timer, storedAt unixms.Time) unixms.Time {
	if t.GetMode() != bodyv1.Timer_MODE_AFTER_SEND || t.GetSeconds() == 0 || t.GetSeconds() > devicesync.MaxTimer {
		return 0
	}
	return storedAt + 1000*unixms.Time(t.GetSeconds())
}

// withdrawHeld deletes the held messages that a stranger's deletion names, and reports whether there were any. The deletion
// needs no verification, because only the two accounts know a message's ID.
func withdrawHeld(tx *store.Tx, m *Claim) (found bool) {
	for _, id := range m.Body.GetDeletion().GetMessageIds() {
		if len(id) == len(ident.MessageID{}) && tx.DropUnverifiedCopies(m.Sender, ident.MessageID(id)) {
			found = true
		}
	}
	return found
}

// trialOf begins to open a held envelope.
func (c *Inbox) trialOf(held store.UnverifiedMessage) (*opened, error) {
	e, err := envelope.DecodeEnvelope(held.Envelope)
	if err != nil {
		return nil, err
	}
	o := &opened{env: e}
	c.core.Keys.Read(func(s *account.State) {
		if len(held.Kept) > 0 {
			o.trial = s.Resume(e, held.Kept)
		} else {
			o.trial = s.Trial(e)
		}
	})
	return o, nil
}

// openHeld decrypts a held envelope, and authenticates it with the certificates that are known now.
func (c *Inbox) openHeld(tx *store.Tx, held store.UnverifiedMessage) (*opened, error) {
	o, err := c.trialOf(held)
	if err != nil {
		return nil, err
	}
	c.authenticate(tx, o)
	return o, nil
}

// KeepHeld makes all held mail verifiable without its day keys. Call it before they are erased.
func (c *Inbox) KeepHeld(tx *store.Tx) error {
	var after envelope.Seq
	for {
		batch := tx.UnverifiedNotKept(after, keptAtOnce)
		if len(batch) == 0 {
			return tx.Err()
		}
		for _, held := range batch {
			if o, err := c.trialOf(held); err == nil { // the verifier drops a malformed one
				tx.KeepUnverified(held.Seq, o.trial.Keep())
			}
			after = held.Seq
		}
	}
}
