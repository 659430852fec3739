package statemachine

import (
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
)

// From protocol 8 on, each namespace that the defense of an account needs has a limit of its own. A shared reserve would
// not do: the thief of a device or of the phrase has the owner's rights, and would use it up first.

const (
	// daysPool holds a record of the largest size for each day of envelope.MaxLife.
	daysPool = 1 << 20
	// maxWrap bounds the wrapped data key that a change of keys stores in the vault.
	maxWrap = 2 << 10
	// vaultCeiling is a full vault and a wrap for each entry of the certificate log. Only recoveries, which shorten
	// that log, can reach it.
	vaultCeiling = 17 << 20
)

// limitedByCount reports whether only the number of envelopes in ns is limited, and not their bytes.
func (x *run) limitedByCount(ns envelope.Namespace) bool {
	return x.protocol8() && (ns == envelope.Certs || ns == envelope.Access || ns == envelope.Push)
}

// keyPool returns the pool for day records or device groups. A new generation needs neither its predecessors' nor junk.
func (x *run) keyPool(ns envelope.Namespace) pool {
	if ns == envelope.Days {
		return x.poolOfAtLeast(ns, daysPool)
	}
	return x.poolOfAtLeast(ns, max(x.config.QuotaBytes/8, 1<<20))
}

// poolOfAtLeast returns a pool of the given size, or of what ns holds if earlier rules have let that grow beyond it.
// One store then drops no more than it needs.
func (x *run) poolOfAtLeast(ns envelope.Namespace, bytes uint64) pool {
	return pool{bytes: max(bytes, x.box.head(ns).bytes)}
}

// roomInVault takes one wrap with each change of keys, and any record that replaces one of at least its size, however
// full the vault is.
func (x *run) roomInVault(rules envelope.Rules, e *mail) (dropped bool, err *fault.Error) {
	if x.changesKeys() && !x.wrapped && e.length <= maxWrap {
		x.wrapped = true
		p := x.poolOfAtLeast(envelope.Vault, vaultCeiling)
		p.dropPermanent = true
		return x.giveWay(envelope.Vault, p, e)
	}
	var freed uint64
	if old, ok := x.header(x.box.owner, envelope.Vault, x.keyed(x.box.owner, envelope.Vault, e.key)); ok {
		freed = old.size()
	}
	held, limit := x.box.head(envelope.Vault).bytes, min(uint64(rules.MaxBytes), x.config.QuotaBytes/2)
	if e.size() > freed && held+e.size()-freed > limit {
		return false, mailboxFull(held, limit)
	}
	return false, nil
}
