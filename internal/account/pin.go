package account

import (
	"errors"
	"slices"

	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
)

// A removed device can still sign successors of its last certificate, and send them in mail. It cannot store them in
// the account's log, so the log decides between two branches (docs/internals/formats/accounts.md, section 5.4).

// ErrForked reports a log that contradicts an earlier read, as it can after a restore of the cluster.
var ErrForked = errors.New("the account's log has other generations than before: its owner has to restore it from the phrase")

// A Log holds the chains of a certificate log, oldest first. Each but the last was replaced by a recovery.
type Log []*Chain

// Follow returns l continued by further entries of an account's log, and reports whether all of them continue it.
// l may be empty, and is not modified.
func (l Log) Follow(id ident.AccountID, entries []LoggedCert) (next Log, all bool) {
	next, all = slices.Clone(l), true
	for _, e := range entries {
		chain, ok := next.Last().follow(e.Cert)
		switch {
		case !ok || e.Cert.Account != id:
			all = false
		case e.Cert.Kind == CertRotate:
			next[len(next)-1] = chain
		default:
			next = append(next, chain)
		}
	}
	return next, all
}

// Last returns the newest chain, or nil if l is empty.
func (l Log) Last() *Chain {
	if len(l) == 0 {
		return nil
	}
	return l[len(l)-1]
}

// Settle returns the chain to pin after a read of the log, and the changes since pinned, which may be nil. logged is
// the newest generation of pinned that an earlier read has shown, or 0. l must not be empty. Errors: Corrupt with
// ErrForked.
func (l Log) Settle(pinned *Chain, logged ident.Generation, now unixms.Time) (*Chain, []Event, error) {
	last := l.Last()
	switch {
	case pinned == nil && last.Deleted():
		return last, eventsOf(last.certs), nil
	case pinned == nil:
		return last, nil, nil
	case pinned.Deleted(), pinned.Holds(last.Head()):
		return pinned, nil, nil
	case pinned.Holds(last.First()):
		if pinned.Common(last) < logged {
			return nil, nil, fault.Wrap(fault.Corrupt, "extend certificates", ErrForked)
		}
	case !outranks(last.First(), pinned.First(), logged != 0, now):
		return pinned, nil, nil
	}
	return last, l.changesSince(pinned), nil
}

// outranks reports whether the start of the log's last chain replaces that of the pinned one. Whoever has the phrase can
// give a recovery any generation, so one that no log has shown also gives way to a later date.
func outranks(start, pinned *Cert, wasLogged bool, now unixms.Time) bool {
	if start.G > pinned.G {
		return true
	}
	return !wasLogged && start.Kind == CertRecover && (start.Created > pinned.Created || pinned.Created > now.Add(maxSkew))
}

// changesSince returns the events of the certificates that replace or continue pinned.
func (l Log) changesSince(pinned *Chain) []Event {
	var fresh []*Cert
	for _, chain := range l {
		for _, cert := range chain.certs {
			if !pinned.Holds(cert) && (chain == l.Last() || cert.G > pinned.First().G) {
				fresh = append(fresh, cert)
			}
		}
	}
	return eventsOf(fresh)
}

// Common returns the newest generation whose certificate both chains hold, or 0.
func (c *Chain) Common(other *Chain) ident.Generation {
	for _, cert := range slices.Backward(other.certs) {
		if c.Holds(cert) {
			return cert.G
		}
	}
	return 0
}

// UpTo returns the part of the chain that ends with generation g, or nil if it lacks g. c may be nil.
func (c *Chain) UpTo(g ident.Generation) *Chain {
	if c == nil || g < c.First().G || g > c.G() {
		return nil
	}
	return &Chain{certs: c.certs[:g-c.First().G+1]}
}

// FirstMissing returns the oldest certificate of c that a log lacks, or nil. Either can be nil.
func (c *Chain) FirstMissing(logged *Chain) *Cert {
	if c == nil || logged == nil {
		return nil
	}
	for _, cert := range c.certs {
		if logged.Lacks(cert) {
			return cert
		}
	}
	return nil
}

// Lacks reports whether cert is a generation of the account that c does not have: a later recovery, or a successor of one of
// c's certificates. It verifies cert.
func (c *Chain) Lacks(cert *Cert) bool {
	if cert.Account != c.Account() || cert.G <= c.First().G || c.Holds(cert) {
		return false
	}
	if cert.Kind == CertRecover {
		return cert.begins() && !cert.isMark()
	}
	before, ok := c.Cert(cert.G - 1)
	return ok && extends(before, cert) == nil
}
