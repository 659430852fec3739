package people

import (
	"google.golang.org/protobuf/proto"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/devicesync"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/naming"
	"github.com/starling-swarm/starling/internal/unixms"
	"github.com/starling-swarm/starling/internal/username"
	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

// LearnSender keeps what a verified message told about its sender.
func (c *People) LearnSender(tx *store.Tx, fx *core.Effects, p *Person, in *account.Incoming) {
	changed := false
	if in.Chain != nil && (p.Certs == nil || in.Chain.G() > p.Certs.G()) {
		p.Certs, changed = in.Chain, true
		c.noteChanges(tx, fx, p, in.Events)
	}
	if in.Record != nil && (p.DayKey == nil || p.DayKey.Version().Less(in.Record.Version())) {
		p.DayKey, changed = in.Record, true
	}
	if in.SeenG > p.KnowsG {
		p.KnowsG, changed = in.SeenG, true
	}
	if changed {
		c.Save(tx, *p)
	}
}

// LearnProfile applies what an account says of itself.
func (c *People) LearnProfile(tx *store.Tx, fx *core.Effects, p *Person, pr *bodyv1.Profile) {
	if pr == nil || p.Account == c.core.Me {
		return
	}
	// A device that joined has names, but no pictures, from the one that let it in.
	seen := tx.SetPicture(p.Account, pr.GetPicture().GetPreview(), unixms.Time(pr.GetChangedAt()))
	if unixms.Time(pr.GetChangedAt()) <= p.NameAt {
		if id := p.Account; seen {
			fx.Emit(core.Event{Kind: core.EventContact, Contact: &id})
		}
		return
	}
	name := naming.Clean(pr.GetName())
	if p.Approved && p.Name != "" && p.Name != name {
		c.rememberName(tx, p)
	}
	p.Name, p.NameAt = name, unixms.Time(pr.GetChangedAt())
	c.Save(tx, *p)
	id := p.Account
	fx.Emit(core.Event{Kind: core.EventContact, Contact: &id})
}

// rememberName keeps the first name of a contact who had none when they were approved: what the user has
// typed since must not lead to whoever takes it next.
func (c *People) rememberName(tx *store.Tx, p *Person) {
	subject := string(p.Account[:])
	if _, ok := c.core.Docs.Get(devicesync.ContactName, subject); ok {
		return
	}
	if c.core.Docs.Set(c.core.NowMS(), devicesync.ContactName, subject, devicesync.Text(p.Name)) == nil {
		// A failure to write shows as the transaction's.
		_ = c.core.SaveDocuments(tx)
	}
}

// AttachProfile adds to a body what the recipient does not know of our profile yet.
func (c *People) AttachProfile(tx *store.Tx, p *Person, b *bodyv1.Body) {
	if p.Account != c.core.Me && c.AddProfile(tx, b, p.ToldAt) {
		p.ToldAt = unixms.Time(b.Profile.ChangedAt)
	}
}

// maxBeside is how large a body may be, in bytes, that takes our picture along: an envelope has room for some
// 98,000. After a larger one the next tells.
const maxBeside = 80_000

// AddProfile adds our name and picture to a body for somebody who was told them last as they were at told,
// and reports whether there is anything new. Only inside a transaction.
func (c *People) AddProfile(tx *store.Tx, b *bodyv1.Body, told unixms.Time) bool {
	name, at := c.core.ProfileName(), unixms.Time(tx.Number(store.MetaProfileChanged))
	picture, _ := c.core.Docs.Get(devicesync.ProfilePicture, "")
	stored, hadUsername := c.core.Docs.Get(devicesync.ProfileUsername, "")
	shown, _ := username.Parse(string(stored)) // another device wrote it; an invalid name counts as none
	if told >= at || name == "" && len(picture) == 0 && !hadUsername ||
		len(picture) > 0 && proto.Size(b) > maxBeside {
		return false
	}
	b.Profile = &bodyv1.Profile{Name: name, ChangedAt: int64(at), Username: string(shown)}
	if len(picture) > 0 {
		b.Profile.Picture = &bodyv1.Attachment{MediaType: "image/jpeg", Preview: picture}
	}
	return true
}

// Approve marks an account as approved, here and in the contacts document. p is saved by the caller.
func (c *People) Approve(tx *store.Tx, p *Person, now unixms.Time) (dirty bool, err error) {
	if p.Account == c.core.Me || p.Approved {
		return false, nil
	}
	p.Approved = true
	if err := c.approved(tx, p.Account, now); err != nil {
		return false, err
	}
	subject := string(p.Account[:])
	if b, ok := c.core.Docs.Get(devicesync.ContactApproved, subject); ok && devicesync.IsTrue(b) {
		return false, nil
	}
	if err := c.core.Docs.Set(now, devicesync.ContactApproved, subject, devicesync.Bool(true)); err != nil {
		return false, err
	}
	if err := c.core.Docs.Set(now, devicesync.ContactAddedAt, subject,
		devicesync.Uint(uint64(now))); err != nil {
		return false, err
	}
	if err := c.core.Docs.Set(now, devicesync.ConvStartedAt, subject,
		devicesync.Uint(uint64(now))); err != nil {
		return false, err
	}
	if p.Name != "" {
		if err := c.core.Docs.Set(now, devicesync.ContactName, subject, devicesync.Text(p.Name)); err != nil {
			return false, err
		}
	}
	return true, c.core.SaveDocuments(tx)
}

// unverify takes the verified mark off a contact.
func (c *People) unverify(tx *store.Tx, id ident.AccountID) {
	subject := string(id[:])
	if b, ok := c.core.Docs.Get(devicesync.ContactVerified, subject); !ok || devicesync.AsUint(b) == 0 {
		return
	}
	if c.core.Docs.Set(c.core.NowMS(), devicesync.ContactVerified, subject, devicesync.Uint(0)) == nil {
		// A failure to write shows as the transaction's.
		_ = c.core.SaveDocuments(tx)
	}
}

// Blocked reports whether the user has blocked an account. Only inside a transaction.
func (c *People) Blocked(id ident.AccountID) bool { return c.Block(id).Holds() }

// Block returns when an account was blocked last. Only inside a transaction.
func (c *People) Block(id ident.AccountID) devicesync.Block {
	b, _ := c.core.Docs.Get(devicesync.ContactBlocked, string(id[:]))
	return devicesync.UnpackBlock(b)
}

// SetBlocked blocks an account, behind all that came of it, or takes that back. What nodes store in the very
// millisecond comes after it.
func (c *People) SetBlocked(tx *store.Tx, id ident.AccountID, on bool, now unixms.Time) error {
	b := c.Block(id)
	switch {
	case b.Holds() == on:
		return nil
	case on:
		b = devicesync.Block{From: max(now-1, tx.NewestFrom(id))}
	default:
		b.Until = max(now-1, b.From)
	}
	return c.core.Docs.Set(now, devicesync.ContactBlocked, string(id[:]), b.Pack())
}

// ErrBlocked is the error of op towards an account that the user has blocked: Denied.
func ErrBlocked(op string, id ident.AccountID) error {
	return fault.New(fault.Denied, op, "%s is blocked: unblock them first", core.Short(id))
}

// Contested reports whether an account must not be written to: its recovery was contested, and it has not
// been verified since.
func (c *People) Contested(p *store.Peer) bool {
	if p.ContestedAt == 0 {
		return false
	}
	b, ok := c.core.Docs.Get(devicesync.ContactVerified, string(p.Account[:]))
	return !ok || devicesync.AsUint(b) <= uint64(p.ContestedAt)
}

// ErrContested is the error of writing to a contested account: Denied.
func ErrContested(id ident.AccountID) error {
	return fault.New(fault.Denied, "send to "+core.Short(id),
		"the account is contested: one of its devices reports that somebody else has restored it; compare "+
			"safety numbers first (contact verify)")
}

// Name is what to call an account: our petname for it, else its own.
func (c *People) Name(tx *store.Tx, id ident.AccountID) string {
	if id == c.core.Me {
		return c.core.ProfileName()
	}
	if nick, ok := c.core.Docs.Get(devicesync.ContactNick, string(id[:])); ok && len(nick) > 0 {
		return naming.Clean(string(nick))
	}
	if p := tx.Peer(id); p.Name != "" { // Get would derive the mailbox and check the certificates
		return p.Name
	}
	name, _ := c.core.Docs.Get(devicesync.ContactName, string(id[:]))
	return naming.Clean(string(name))
}
