package people

import (
	"google.golang.org/protobuf/proto"

	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/devicesync"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/private"
	"github.com/starling-swarm/starling/internal/unixms"
	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

// OwnAccess returns the access key that contacts of this account get, and since when; false: there is none
// yet. Only inside a transaction.
func (c *People) OwnAccess() (seed private.Key, since unixms.Time, ok bool) {
	b, ok := c.core.Docs.Get(devicesync.ProfileAccess, "")
	if !ok || len(b) != private.Size {
		return seed, 0, false
	}
	return private.KeyOf([private.Size]byte(b)), c.core.Docs.ChangedAt(devicesync.ProfileAccess, ""), true
}

// withAccess adds our access key to an encoded body if p is accepted. Every message carries it: then each of
// their devices has it, and a new key needs no messages of its own. Encoded messages may be joined.
func (c *People) withAccess(p *Person, body []byte) ([]byte, error) {
	seed, since, ok := c.OwnAccess()
	if !ok || !p.Approved || c.Blocked(p.Account) {
		return body, nil
	}
	raw := seed.Reveal()
	more, err := proto.Marshal(&bodyv1.Body{Access: &bodyv1.Access{Seed: raw[:], Since: int64(since)}})
	if err != nil {
		return nil, fault.Wrap(fault.Internal, "encode access key", err)
	}
	return append(body[:len(body):len(body)], more...), nil
}

// LearnAccess keeps the access key that a verified message brought, unless a newer one is known. It reports
// whether the key is p's first.
func (c *People) LearnAccess(tx *store.Tx, p *Person, a *bodyv1.Access) (first bool) {
	since := unixms.Time(a.GetSince())
	if len(a.GetSeed()) != private.Size || since <= p.AccessSince || p.Account == c.core.Me {
		return false
	}
	first = p.Access.IsZero()
	p.Access, p.AccessSince = private.KeyOf([private.Size]byte(a.GetSeed())), since
	c.Save(tx, *p)
	return first
}

// AccessKey returns what requests to p's inbox are signed with; nil: p gave us no key.
func (p *Person) AccessKey() account.Signer {
	if p.Access.IsZero() {
		return nil
	}
	return p.Access.Signing()
}
