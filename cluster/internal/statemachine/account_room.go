package statemachine

import (
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
)

// From protocol 8 on, each namespace that the defense of an account needs has a limit of its own. A shared reserve would
// not do: the thief of a device or of the phrase has the owner's rights, and would use it up first.

const (
	// maxDays holds a record of the largest size for each day of envelope.MaxLife.
	maxDays = 1 << 20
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

// keyLimits returns the bytes that ordinary stores may fill in the days, the devices or the vault, and those that changes
// of keys may.
func (x *run) keyLimits(ns envelope.Namespace, rules envelope.Rules) (limit, ceiling uint64) {
	switch ns {
	case envelope.Days:
		return maxDays, 2 * maxDays
	case envelope.Devices:
		limit = max(x.config.QuotaBytes/8, 1<<20)
		return limit, 2 * limit
	}
	return min(uint64(rules.MaxBytes), x.config.QuotaBytes/2), vaultCeiling
}

// roomForKeys makes room in the days, the devices or the vault. It never refuses what a change of keys needs, nor a
// record that replaces one of at least its size. Whoever reaches a ceiling could also delete what gives way there.
func (x *run) roomForKeys(ns envelope.Namespace, rules envelope.Rules, e *mail) (dropped bool, err *fault.Error) {
	held := x.box.head(ns).bytes
	limit, ceiling := x.keyLimits(ns, rules)
	needed := x.changesKeys()
	if needed && ns == envelope.Vault {
		needed = !x.wrapped && e.length <= maxWrap
		x.wrapped = x.wrapped || needed
	}
	if needed {
		// Earlier rules may have let ns grow far beyond the ceiling, and one store must not drop all of that.
		return x.giveWay(ns, pool{bytes: max(ceiling, held), dropPermanent: ns == envelope.Vault}, e)
	}
	var freed uint64
	if old, ok := x.header(x.box.owner, ns, x.keyed(x.box.owner, ns, e.key)); ok {
		freed = old.size()
	}
	if e.size() > freed && held+e.size()-freed > limit {
		return false, mailboxFull(held, limit)
	}
	return false, nil
}
