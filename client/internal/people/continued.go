package people

import (
	"bytes"

	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
)

// KeepPins makes the certificates that contacts sent on a lost cluster count as logged, once. The log of the cluster that
// continues it must not outrank them, because a removed device may have written it. Call it before a chain is used or changed.
func (c *People) KeepPins(tx *store.Tx) {
	if c.core.ContinuedAt() == 0 {
		return
	}
	root := c.core.ClusterFile().RootKey()
	if bytes.Equal(metaPinsKept.Get(tx), root[:]) {
		return
	}
	metaPinsKept.Set(tx, root[:])
	for _, row := range tx.Peers() {
		if p, err := c.Get(tx, row.Account); err == nil && p.Certs != nil && c.Follows(tx, &p) {
			p.LoggedG = p.Certs.G()
			c.Save(tx, p)
		}
	}
}

// EndedOnLostCluster reports whether mail on a continued cluster is by a generation of p that had ended before. Such mail gets
// no grace: it cannot have been on its way.
func (c *People) EndedOnLostCluster(p *Person, g ident.Generation, storedAt unixms.Time) bool {
	if p.Certs == nil || g >= p.LoggedG {
		return false
	}
	next, ok := p.Certs.Cert(g + 1)
	began := c.core.ContinuedAt()
	return ok && next.Created < began && began <= storedAt
}
