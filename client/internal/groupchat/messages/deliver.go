package messages

import (
	"context"
	"crypto/rand"
	"errors"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/groupchat/member"
	"github.com/starling-swarm/starling/client/internal/membership"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/reason"
	"github.com/starling-swarm/starling/internal/stall"
	"github.com/starling-swarm/starling/internal/unixms"
	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

// Deliver is storeMessage that also notes whether the mailbox is full.
func (c *Messages) Deliver(ctx context.Context, delivery store.Delivery) (ident.Path, error) {
	path, err := c.storeMessage(ctx, delivery)
	if failed := c.noteRoom(ident.GroupID(delivery.Peer), err); failed != nil {
		c.Core.Log.Debug("state of a group's mailbox not recorded", "error", failed)
	}
	return path, err
}

// storeMessage stores a message in a group's mailbox. If a newer generation has started, it catches up with
// the log and encrypts the message again under the same ID.
func (c *Messages) storeMessage(ctx context.Context, delivery store.Delivery) (path ident.Path, err error) {
	if err := c.successors.Check(ctx, ident.GroupID(delivery.Peer)); err != nil {
		return path, err
	}
	if err := c.catchUpToRepeat(ctx, delivery); err != nil {
		return path, err
	}
	checked, restored := false, false
	build := func(tx *store.Tx, g *member.Group) (envelope.Op, account.Signer, error) {
		if err := c.checkHold(tx, g, delivery); err != nil {
			return nil, nil, err
		}
		if err := c.CheckRole(tx, g); err != nil && !IsIntroduction(delivery.Body) {
			return nil, nil, err
		}
		if err := c.checkExcluded(tx, g, delivery); err != nil {
			return nil, nil, err
		}
		if err := c.reseal(tx, g, &delivery, checked); err != nil {
			restored = c.Core.SuspectsRestore(tx)
			return nil, nil, err
		}
		put := c.storeOf(tx, g, delivery)
		key, _ := signerOf(g, put, delivery.Body)
		return put, key, nil
	}
	path, err = c.toGroup(ctx, &delivery, build)
	if errors.Is(err, errMayBeStored) {
		if restored {
			// Other members may have left the generation of a stored message behind, so it is encrypted again.
			// A removal has to be known first, because only the old ciphertext can then be looked up.
			if err := c.CatchUp(ctx, ident.GroupID(delivery.Peer)); err != nil {
				return path, err
			}
		} else if path, stored, err := c.findStored(ctx, delivery); stored || err != nil {
			return path, err
		}
		checked = true
		path, err = c.toGroup(ctx, &delivery, build)
	}
	if errors.Is(err, fault.Denied) && unacknowledged(delivery) {
		// An earlier attempt may have stored the message, which a former member cannot read back. The outbox
		// must not attribute the refusal to the node that is asked, or it would wait for a second one.
		var asked ident.NodeID
		path, stored, err := c.findStored(core.NoteStorage(ctx, &asked), delivery)
		if stored || err != nil && !core.IsGone(err) {
			core.SetStorage(ctx, asked)
			return path, err
		}
	}
	return path, err
}

// reseal encrypts a message again unless its ciphertext is current. Errors: errMayBeStored, unless checked is set,
// and those of fixAudience and sealGroup.
func (c *Messages) reseal(tx *store.Tx, g *member.Group, delivery *store.Delivery, checked bool) error {
	delivery.Sealed = tx.DeliverySealed(delivery.ID) // a rebase discards it
	if delivery.Sealed != nil && delivery.Certs == uint64(g.State.Generation()) && !core.SealExpired(*delivery, c.Core.Net.Now()) {
		return nil
	}
	if !checked && c.mayBeStored(tx, g, *delivery) {
		return errMayBeStored
	}
	repeated, err := c.fixAudience(tx, g, *delivery)
	if err != nil {
		return err
	}
	s, err := c.sealGroup(tx, g.ID, outgoing{ID: delivery.Message, SentAt: c.DateOf(tx, g, *delivery),
		Body: c.bodyToSeal(tx, g, *delivery, repeated)})
	if err != nil {
		return err
	}
	delivery.Sealed, delivery.Certs = s.Blob, uint64(s.Generation)
	tx.SealDelivery(delivery.ID, delivery.Sealed, delivery.Certs)
	return nil
}

// bodyToSeal marks an encoded text or edit if it is repeated, and gives a text its timer. The group's may have been set
// while it was queued, and a member that reads it as history or as a repetition cannot tell which one the group had.
func (c *Messages) bodyToSeal(tx *store.Tx, g *member.Group, delivery store.Delivery, repeated bool) []byte {
	raw, body := delivery.Body, new(bodyv1.Body)
	unchanged := !repeated && c.TimerOf(tx, g) == 0
	if unchanged || proto.Unmarshal(raw, body) != nil || body.GetText() == nil && !repeated {
		return raw
	}
	body.Repeated = repeated
	switch {
	case body.GetText() == nil:
	case repeated:
		body.Expire = c.repeatedTimer(tx, g, delivery.Message, body.GetExpire())
	default:
		body.Expire = c.effectiveTimer(tx, g, body.GetExpire())
	}
	changed, err := proto.Marshal(body)
	if err != nil {
		return raw
	}
	return changed
}

// storeOf returns the operation that stores a sealed message.
func (c *Messages) storeOf(tx *store.Tx, g *member.Group, delivery store.Delivery) envelope.Store {
	if !IsIntroduction(delivery.Body) {
		member.MarkerQuiet.Drop(tx, g.ID) // the message may be stored long before it is read back
	}
	generation := g.State.Generation()
	put := envelope.Store{Namespace: envelope.GroupMail, TTL: c.Core.LongTTL(), IfGeneration: &generation,
		Body: delivery.Sealed}
	c.markForPush(tx, &put, g, delivery)
	return put
}

var errMayBeStored = errors.New("an earlier attempt may have stored the message")

// unacknowledged reports whether a delivery was encrypted for an attempt and no node has acknowledged it.
func unacknowledged(delivery store.Delivery) bool {
	return delivery.Sealed != nil && delivery.AckedBy == (ident.NodeID{})
}

// mayBeStored reports whether only the acknowledgement of an earlier attempt may be missing. A stored message must
// not be encrypted again, or members that were added since could read it.
func (c *Messages) mayBeStored(tx *store.Tx, g *member.Group, delivery store.Delivery) bool {
	if !unacknowledged(delivery) {
		return false
	}
	// This device has read all messages of past generations.
	return delivery.Certs == uint64(g.State.Generation()) || tx.WasSeen(c.Core.Me, delivery.Message)
}

// findStored asks a node whether it has the ciphertext of a delivery. The outbox confirms a positive answer with a
// second replica, like any acknowledgement.
func (c *Messages) findStored(ctx context.Context, delivery store.Delivery) (path ident.Path, stored bool, err error) {
	mailbox, err := c.Core.MailboxOf(delivery.Peer)
	if err != nil {
		return path, false, err
	}
	hash := envelope.HashOf(mailbox, envelope.GroupMail, [envelope.KeySize]byte{}, delivery.Sealed)
	r := &envelope.Request{Mailbox: mailbox, Mode: envelope.Each,
		Ops: []envelope.Op{envelope.Has{Namespace: envelope.GroupMail, Hash: hash}}}
	resp, path, err := c.Core.Request(ctx, core.PurposeSend, r, nil)
	if err != nil {
		return path, false, err
	}
	return path, resp.Results[0].Existed, nil
}

// DeliverErase deletes a message from a group's mailbox, if this account is still a moderator.
func (c *Messages) DeliverErase(ctx context.Context, delivery store.Delivery) (path ident.Path, err error) {
	if len(delivery.Body) != len(envelope.Hash{}) {
		return path, fault.New(fault.Invalid, "delete from group", "hash of %d bytes", len(delivery.Body))
	}
	path, err = c.toGroup(ctx, &delivery, func(tx *store.Tx, g *member.Group) (envelope.Op, account.Signer, error) {
		seed, ok := g.State.ModerateKey()
		if !ok {
			return nil, nil, fault.New(fault.Denied, "delete from group", "this account is no longer a "+
				"moderator")
		}
		return envelope.Delete{Namespace: envelope.GroupMail,
			Hashes: []envelope.Hash{envelope.Hash(delivery.Body)}}, member.SeedKey{Seed: seed}, nil
	})
	if errors.Is(err, fault.Denied) || errors.Is(err, fault.NotFound) || errors.Is(err, member.ErrStranded) {
		return path, nil // left to other moderators, or already deleted
	}
	return path, err
}

// toGroup sends a request with the group's newest keys. Errors: Denied (this account is not a member),
// Unavailable (it has no keys yet).
func (c *Messages) toGroup(ctx context.Context, delivery *store.Delivery, build func(*store.Tx, *member.Group) (envelope.Op,
	account.Signer, error)) (path ident.Path, err error) {
	id := ident.GroupID(delivery.Peer)
	mailbox, err := account.GroupMailboxOf(id, c.Core.Cluster.ID)
	if err != nil {
		return path, err
	}
	awaited := false
	for range 8 {
		var op envelope.Op
		var key account.Signer
		var refused error
		err := c.Core.UpdateLazy(func(tx *store.Tx, fx *core.Effects) error {
			if c.redirect(tx, fx, *delivery) {
				refused = errRedirected
				return tx.Err()
			}
			op, key, refused = c.buildForGroup(tx, id, build)
			return tx.Err()
		})
		if err == nil && errors.Is(refused, fault.Denied) && !awaited {
			awaited = true
			if err := c.awaitRejoin(ctx, id); err != nil {
				return path, err
			}
			continue
		}
		if err == nil {
			err = refused
		}
		if err != nil {
			return path, err
		}
		_, path, err = c.Core.Request(ctx, core.PurposeSend, &envelope.Request{Mailbox: mailbox,
			Ops: []envelope.Op{op}}, key)
		if !core.Superseded(err) && !core.IsGone(err) {
			return path, err
		}
		if err := c.CatchUp(ctx, id); err != nil {
			return path, err
		}
	}
	return path, fault.New(fault.Unavailable, "send to group "+id.Short(), "the group's keys keep changing")
}

var errRedirected = fault.New(fault.Unavailable, "send to group", reason.TextGroupTakenOver+"; the message stays queued").
	Because(reason.GroupTakenOver)

// redirect addresses a message to the successor of its group, and reports whether it now goes to another group.
func (c *Messages) redirect(tx *store.Tx, fx *core.Effects, delivery store.Delivery) bool {
	if tx.Redirected(delivery) { // its group may have been disowned
		return true
	}
	successor := c.Newest(tx, ident.GroupID(delivery.Peer))
	if delivery.Kind != store.DeliveryGroup || successor.Key() == delivery.Peer {
		return false
	}
	if isTakeOver(delivery.Body) {
		return false
	}
	tx.RedirectGroupDelivery(delivery.ID, successor)
	fx.Kick(successor)
	return true
}

// rejoinWait is the timeout for receiving new group keys after a removal.
const rejoinWait = 10 * time.Second

// awaitRejoin gives a rejoin time to undo the account's removal, which would otherwise fail the queued messages. A
// device cannot read the commit that removes it, and does not know whether a sibling has asked to rejoin.
func (c *Messages) awaitRejoin(ctx context.Context, id ident.GroupID) error {
	var timeout <-chan time.Time
	for waited := false; ; {
		moved := c.Moved.Watch()
		possible := false
		err := c.Core.View(func(tx *store.Tx) error {
			g, err := c.Get(tx, id)
			if err != nil || g.View.Status != membership.Removed {
				return err
			}
			if waited {
				g.RemovalStands = true
			}
			possible = !g.RemovalStands && (c.Core.Keys.ManyDevices() || g.AwaitsWelcome())
			return nil
		})
		if err != nil || !possible {
			return err
		}
		if timeout == nil {
			left, err := c.rejoinWaitLeft(id)
			if err != nil {
				return err
			}
			timeout = time.After(left)
		}
		select {
		case <-moved:
		case <-timeout:
			stall.Extend(ctx, rejoinWait)
			if err := c.Inbox.Sync(ctx); err != nil {
				return err
			}
			if err := c.ApplyHandovers(ctx)[id]; err != nil {
				return err
			}
			waited = true
		case <-ctx.Done():
			return fault.Wrap(fault.Unavailable, "send to group", ctx.Err())
		}
	}
}

// rejoinWaitLeft returns the rest of rejoinWait. Its start is stored, because a device may never run for that long.
func (c *Messages) rejoinWaitLeft(id ident.GroupID) (left time.Duration, err error) {
	err = c.Core.UpdateLazy(func(tx *store.Tx, fx *core.Effects) error {
		since, ok := member.MarkerRemoved.Note(tx, id)
		if !ok {
			since = unixms.Of(fx.Now)
			member.MarkerRemoved.SetNote(tx, id, store.Held, since)
		}
		left = rejoinWait - unixms.Of(fx.Now).Sub(since).Abs()
		return tx.Err()
	})
	return left, err
}

func (c *Messages) buildForGroup(tx *store.Tx, id ident.GroupID, build func(*store.Tx, *member.Group) (envelope.Op,
	account.Signer, error)) (envelope.Op, account.Signer, error) {
	g, err := c.Get(tx, id)
	if err != nil {
		return nil, nil, err
	}
	if err := mayWrite(g, "send to group"); err != nil {
		return nil, nil, err
	}
	switch {
	case c.Stranded(tx, id):
		return nil, nil, member.ErrStranded
	case g.View.Attempt != nil && !g.View.Attempt.NeedsAdmin:
		return nil, nil, fault.New(fault.Unavailable, "send to group",
			"this account is about to join; the message stays queued")
	case g.View.Status == membership.Waiting:
		return nil, nil, fault.New(fault.Unavailable, "send to group",
			"no admin has admitted this account yet; the message stays queued")
	case !g.Opens():
		return nil, nil, fault.New(fault.Unavailable, "send to group",
			"this device does not have the group's keys yet; the message stays queued")
	}
	return build(tx, g)
}

// outgoing is a message for a group.
type outgoing struct {
	ID     ident.MessageID
	SentAt unixms.Time
	Body   []byte
}

// sealed is an encrypted message, ready to be stored.
type sealed struct {
	Blob       []byte
	Mailbox    ident.MailboxID
	Write      account.Signer
	Generation ident.GroupGeneration // after Stale, the message is sealed again for a later one
}

// sealGroup encrypts a message for a group. Errors: NotFound, Denied (this account is not a member).
func (c *Messages) sealGroup(tx *store.Tx, id ident.GroupID, m outgoing) (out sealed, err error) {
	g, err := c.Get(tx, id)
	if err != nil {
		return out, err
	}
	if !g.Opens() {
		return out, fault.New(fault.Denied, "send to group", "this account is not a member").Because(reason.NotMember)
	}
	mailbox, err := account.GroupMailboxOf(id, c.Core.Cluster.ID)
	if err != nil {
		return out, err
	}
	blob, err := g.State.SealSent(rand.Reader, c.Core.Net.Now(), m.SentAt, m.ID, m.Body)
	return sealed{Blob: blob, Mailbox: mailbox, Write: member.SeedKey{Seed: g.State.WriteKey()},
		Generation: g.State.Generation()}, err
}
