package people

import (
	"sync"

	"google.golang.org/protobuf/proto"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/devicesync"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/reason"
	"github.com/starling-swarm/starling/internal/text/naming"
	"github.com/starling-swarm/starling/internal/unixms"
	"github.com/starling-swarm/starling/internal/username"
	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

// People caches the state of other accounts: verifying a chain again for every message would cost more than
// opening the message.
type People struct {
	Hooks Hooks

	core  *core.Core
	looks looks

	mu       sync.Mutex
	known    map[ident.AccountID]Person
	arrivals []Arrival
}

// New returns a People.
func New(c *core.Core) *People {
	return &People{core: c, known: map[ident.AccountID]Person{}}
}

// LearnSender stores the sender's certificates and day key from a verified message.
func (c *People) LearnSender(tx *store.Tx, fx *core.Effects, in *account.Incoming, storedAt unixms.Time) error {
	p, err := c.Get(tx, in.Sender)
	if err != nil {
		return err
	}
	if p.Certs == nil || len(in.Events) > 0 {
		if err := c.pin(tx, fx, &p, in.Chain, in.Events); err != nil {
			return err
		}
	}
	if p.Account != c.core.Me && !c.Follows(tx, &p) {
		p.UncheckedAt = max(p.UncheckedAt, storedAt)
	}
	if in.Record != nil && (p.DayKey == nil || p.DayKey.Version().Less(in.Record.Version())) {
		p.DayKey = in.Record
	}
	// A sender that claimed to know later generations would never be sent the true ones.
	p.KnowsG = max(p.KnowsG, min(in.SeenG, in.Key.G))
	c.Save(tx, p)
	return tx.Err()
}

// LearnProfile applies the profile that an account sent.
func (c *People) LearnProfile(tx *store.Tx, fx *core.Effects, p *Person, pr *bodyv1.Profile) {
	if pr == nil || p.Account == c.core.Me {
		return
	}
	// A sibling of release 0.7 passes on names, but no pictures.
	seen := tx.SetPicture(p.Account, pr.GetPicture().GetPreview(), unixms.Time(pr.GetChangedAt()))
	// Profiles from before a recovery all have its date.
	if at := unixms.Time(pr.GetChangedAt()); at < p.NameAt || at == p.NameAt && naming.Clean(pr.GetName()) == p.Name {
		if id := p.Account; seen {
			fx.Emit(core.Event{Kind: core.EventContact, Contact: &id})
		}
		return
	}
	if name := naming.Clean(pr.GetName()); p.Name != "" && name != p.Name {
		tx.AddContactChange(p.Account, store.ContactChange{At: unixms.Of(fx.Now), OldName: p.Name, NewName: name})
	}
	c.SetName(tx, fx, p, pr.GetName(), unixms.Time(pr.GetChangedAt()))
}

// SetName stores the name that an account gave itself at a time.
func (c *People) SetName(tx *store.Tx, fx *core.Effects, p *Person, name string, at unixms.Time) {
	name = naming.Clean(name)
	if p.Approved && p.Name != "" && p.Name != name && !HasPassedName(p.Peer) {
		c.rememberName(tx, p)
	}
	p.Name, p.NameAt = name, at
	c.Save(tx, *p)
	id := p.Account
	fx.Emit(core.Event{Kind: core.EventContact, Contact: &id})
}

// rememberName stores the first name seen of a contact who had none when approved, so that a name the user has
// been typing never resolves to another account that takes it later.
func (c *People) rememberName(tx *store.Tx, p *Person) {
	subject := string(p.Account[:])
	if _, ok := c.core.Docs(tx).Get(devicesync.ContactName, subject); ok {
		return
	}
	if c.core.Docs(tx).Set(c.core.NowMS(), devicesync.ContactName, subject, devicesync.Text(p.Name)) == nil {
		// A write error also fails the transaction.
		_ = c.core.SaveDocuments(tx)
	}
}

// AttachProfile adds this account's profile to a body if the recipient lacks the current version.
func (c *People) AttachProfile(tx *store.Tx, p *Person, b *bodyv1.Body) {
	if p.Account != c.core.Me && c.AddProfile(tx, b, p.ToldAt) {
		p.ToldAt = unixms.Time(b.Profile.ChangedAt)
	}
}

// maxBeside is the size in bytes of the largest body that can also carry the profile picture; an envelope holds
// about 98,000. After a larger body, the next message carries the profile.
const maxBeside = 80_000

// AddProfile adds this account's profile to a body if it changed after told, the version that the recipient has, and reports
// whether it did.
func (c *People) AddProfile(tx *store.Tx, b *bodyv1.Body, told unixms.Time) bool {
	name, at := c.core.ProfileName(tx), MetaProfileChanged.Get(tx)
	c.core.Keys.Read(func(s *account.State) {
		// A device that a recovery has excluded may have sent another profile.
		if chain, ok := s.Chain(); ok && chain.First().Kind == account.CertRecover {
			at = max(at, chain.First().Created)
		}
	})
	picture, _ := c.core.Docs(tx).Get(devicesync.ProfilePicture, "")
	stored, hadUsername := c.core.Docs(tx).Get(devicesync.ProfileUsername, "")
	shown, _ := username.Parse(string(stored)) // another device wrote it; an invalid name counts as none
	neverSet := name == "" && len(picture) == 0 && !hadUsername
	tooLarge := len(picture) > 0 && proto.Size(b) > maxBeside
	if told >= at || neverSet || tooLarge {
		return false
	}
	b.Profile = &bodyv1.Profile{Name: name, ChangedAt: int64(at), Username: string(shown)}
	if len(picture) > 0 {
		b.Profile.Picture = &bodyv1.Attachment{MediaType: "image/jpeg", Preview: picture}
	}
	return true
}

// Approve marks an account as approved, here and in the contacts document, and lists its conversation. p is saved by the
// caller.
func (c *People) Approve(tx *store.Tx, p *Person, now unixms.Time) (dirty bool, err error) {
	if dirty, err = c.ApproveUnlisted(tx, p, now); err != nil || !dirty {
		return false, err
	}
	if err := c.core.Docs(tx).Set(now, devicesync.ConvStartedAt, string(p.Account[:]), devicesync.Uint(uint64(now))); err != nil {
		return false, err
	}
	return true, c.core.SaveDocuments(tx)
}

// ApproveUnlisted is Approve for a contact whose conversation is listed only once it has a message.
func (c *People) ApproveUnlisted(tx *store.Tx, p *Person, now unixms.Time) (dirty bool, err error) {
	if p.Account == c.core.Me || p.Approved {
		return false, nil
	}
	p.Approved = true
	adoptGroupName(tx, p)
	if err := c.Hooks.Approved(tx, p.Account, now); err != nil {
		return false, err
	}
	subject := string(p.Account[:])
	if b, ok := c.core.Docs(tx).Get(devicesync.ContactApproved, subject); ok && devicesync.IsTrue(b) {
		return false, nil
	}
	if err := c.core.Docs(tx).Set(now, devicesync.ContactApproved, subject, devicesync.Bool(true)); err != nil {
		return false, err
	}
	if err := c.core.Docs(tx).Set(now, devicesync.ContactAddedAt, subject,
		devicesync.Uint(uint64(now))); err != nil {
		return false, err
	}
	if p.Name != "" && !HasPassedName(p.Peer) {
		if err := c.core.Docs(tx).Set(now, devicesync.ContactName, subject, devicesync.Text(p.Name)); err != nil {
			return false, err
		}
	}
	return true, c.core.SaveDocuments(tx)
}

// unverify clears a contact's verified mark.
func (c *People) unverify(tx *store.Tx, id ident.AccountID) {
	subject := string(id[:])
	if b, ok := c.core.Docs(tx).Get(devicesync.ContactVerified, subject); !ok || devicesync.AsUint(b) == 0 {
		return
	}
	if c.core.Docs(tx).Set(c.core.NowMS(), devicesync.ContactVerified, subject, devicesync.Uint(0)) == nil {
		// A write error also fails the transaction.
		_ = c.core.SaveDocuments(tx)
	}
}

// Blocked reports whether the user has blocked an account.
func (c *People) Blocked(tx *store.Tx, id ident.AccountID) bool { return c.Block(tx, id).Holds() }

// Block returns an account's most recent block interval.
func (c *People) Block(tx *store.Tx, id ident.AccountID) devicesync.Block {
	b, _ := c.core.Docs(tx).Get(devicesync.ContactBlocked, string(id[:]))
	return devicesync.UnpackBlock(b)
}

// SetBlocked blocks or unblocks an account. A block starts after all messages already received from it. Mail
// that nodes store in the same millisecond counts as later than the change.
//
// A block erases messages, so no clock may extend it that the cluster has not confirmed. It then begins with the cluster's
// next answer, and ends with its last.
func (c *People) SetBlocked(tx *store.Tx, id ident.AccountID, on bool, now unixms.Time) error {
	b, doubted := c.Block(tx, id), c.core.TimeInDoubt() > 0
	switch {
	case b.Holds() == on:
		return nil
	case on && doubted:
		b = devicesync.Block{From: devicesync.NotYet}
	case on:
		b = devicesync.Block{From: max(now-1, tx.NewestFrom(id))}
	case doubted:
		b.Until = max(core.LastConfirmedTime(tx), b.From)
	default:
		b.Until = max(now-1, b.From)
	}
	return c.core.Docs(tx).Set(now, devicesync.ContactBlocked, string(id[:]), b.Pack())
}

// ErrBlocked returns the Denied error for op on an account that the user has blocked.
func ErrBlocked(op string, id ident.AccountID) error {
	return fault.New(fault.Denied, op, "%s "+reason.TextBlocked, core.Short(id)).Because(reason.Blocked)
}

// Contested reports whether an account must not be written to: its recovery was contested, and it has not
// been verified since.
func (c *People) Contested(tx *store.Tx, p *store.Peer) bool {
	if p.ContestedAt == 0 {
		return false
	}
	b, ok := c.core.Docs(tx).Get(devicesync.ContactVerified, string(p.Account[:]))
	return !ok || devicesync.AsUint(b) <= uint64(p.ContestedAt)
}

// ErrContested returns the Denied error for sending to a contested account.
func ErrContested(id ident.AccountID) error {
	return fault.New(fault.Denied, "send to "+core.Short(id),
		reason.TextContested+": one of its devices reports that somebody else has restored it; compare "+
			"safety numbers first (contact verify)").Because(reason.Contested)
}
