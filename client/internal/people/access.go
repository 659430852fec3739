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

// OwnAccess returns the access key that this account gives its contacts and when it was set; ok is false if there is none yet.
func (c *People) OwnAccess(tx *store.Tx) (seed private.Key, since unixms.Time, ok bool) {
	b, ok := c.core.Docs(tx).Get(devicesync.ProfileAccess, "")
	if !ok || len(b) != private.Size {
		return seed, 0, false
	}
	return private.KeyOf([private.Size]byte(b)), c.core.Docs(tx).ChangedAt(devicesync.ProfileAccess, ""), true
}

// withAccess appends this account's access key to an encoded body if p is approved. Every message carries it, so
// each of p's devices gets it and a new key needs no extra messages. Concatenated protobuf messages merge.
func (c *People) withAccess(tx *store.Tx, p *Person, body []byte, withChain bool) ([]byte, error) {
	seed, since, ok := c.OwnAccess(tx)
	if !ok || !p.Approved || c.Blocked(tx, p.Account) {
		return body, nil
	}
	raw := seed.Reveal()
	access := &bodyv1.Access{Seed: raw[:], Since: int64(since)}
	if withChain {
		access.NoteChain = c.offeredChain(tx, p.Account)
	}
	more, err := proto.Marshal(&bodyv1.Body{Access: access})
	if err != nil {
		return nil, fault.Wrap(fault.Internal, "encode access key", err)
	}
	return append(body[:len(body):len(body)], more...), nil
}

// LearnAccess stores the access key from a verified message and the chain beside it, unless a newer key is known. It reports
// whether the key is p's first.
func (c *People) LearnAccess(tx *store.Tx, p *Person, a *bodyv1.Access) (first bool) {
	if len(a.GetSeed()) != private.Size || p.Account == c.core.Me {
		return false
	}
	key := private.KeyOf([private.Size]byte(a.GetSeed()))
	if since := unixms.Time(a.GetSince()); since > p.AccessSince {
		first = p.Access.IsZero()
		if !key.Equal(p.Access) {
			metaReaderChains.For(p.Account.String()).Drop(tx)
		}
		p.Access, p.AccessSince = key, since
		c.Save(tx, *p)
	}
	if key.Equal(p.Access) {
		c.learnChain(tx, p.Account, a.GetNoteChain())
	}
	return first
}

// AccessKey returns the signer for requests to p's inbox, or nil if p has sent no access key.
func (p *Person) AccessKey() account.Signer {
	if p.Access.IsZero() {
		return nil
	}
	return p.Access.Signing()
}
