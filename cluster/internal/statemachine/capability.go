package statemachine

import (
	"slices"

	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/unixms"
)

// maxCapabilities limits the number of delegates stored for one mailbox.
const maxCapabilities = 4096

// isRevoked reports whether c was revoked.
func (c *capability) isRevoked(g *group) bool { return c.revoked || uint64(c.generation) < g.floor }

// expired reports whether c expired before now.
func (c *capability) expired(now unixms.Time) bool { return c.notAfter != 0 && c.notAfter < now }

// grants reports whether c gives a right in ns.
func (c *capability) grants(right envelope.Rights, ns envelope.Namespace) bool {
	return c.rights&right != 0 && slices.Contains(c.namespaces, ns)
}

// mayDelegate returns nil if the request may change any capability.
func (x *run) mayDelegate() *fault.Error {
	if x.box.group == nil {
		return fault.New(fault.Denied, "change capabilities", "the mailbox belongs to no group")
	}
	return may(x.party, envelope.AdminKey, x.box)
}

// mayAdmit reports whether the signer may delegate to the author of the commit that it has just stored. A
// creator signs with the mailbox key, a joiner with the write key or an invitation key. A group whose members
// share a key has nothing to delegate.
func (x *run) mayAdmit(before appended) bool {
	return (x.who == mailboxKey || x.who == writer || x.who == delegate) && before != nothing && x.whole &&
		x.box.group != nil && x.box.group.form != envelope.FormShared
}

// admits reports whether op grants exactly a member's write right, all that a creator or joiner may delegate.
func (g *group) admits(op envelope.Delegate) bool {
	return op.Serial == envelope.Serial(g.index, 0) && op.Rights == envelope.MayWrite && op.NotAfter == 0 &&
		op.Generation == g.generation &&
		slices.Equal(op.Namespaces, []envelope.Namespace{envelope.GroupMail, envelope.GroupLeaves})
}

// delegate grants rights to a key. Serials only increase, so that replaying an old request restores nothing.
// They include the index of the newest commit, so that they never run out. before is the previous operation's
// effect on the log.
func (x *run) delegate(op envelope.Delegate, before appended) (envelope.Result, *fault.Error) {
	admit := x.mayAdmit(before)
	if !admit {
		if err := x.mayDelegate(); err != nil {
			return envelope.Result{}, err
		}
	}
	refuse := func(kind fault.Kind, format string, args ...any) (envelope.Result, *fault.Error) {
		return envelope.Result{}, fault.New(kind, "delegate", format, args...)
	}
	g, want := x.box.group, capabilityOf(op)
	if k, ok := x.groupKey(x.box.owner, op.Key); ok && k.use == useDelegate && !k.cap.isRevoked(g) &&
		k.cap.equal(&want) {
		return envelope.Result{Existed: true}, nil
	}
	if err := x.checkNotDisbanded(); err != nil {
		return envelope.Result{}, err
	}
	switch {
	case admit && before == repeated: // replaying another member's join grants nothing
		return envelope.Result{}, stale(x.box.certsHead(), "the commit already exists")
	case admit && !g.admits(op):
		return refuse(fault.Invalid, "such a commit delegates a member's right to write, nothing else")
	case op.Serial <= g.serial || op.Serial>>8 < g.index:
		return envelope.Result{}, stale(g.serial, "serial %d was used or passed", op.Serial)
	case uint64(op.Generation) < g.floor:
		return envelope.Result{}, stale(g.serial, "generation %d is revoked", op.Generation)
	case op.Serial>>8 > g.index:
		return refuse(fault.Invalid, "serial %d is of commit %d, the newest is %d", op.Serial,
			op.Serial>>8, g.index)
	case op.NotAfter != 0 && op.NotAfter <= x.now:
		return refuse(fault.Invalid, "the capability has already expired")
	case !validKey(op.Key):
		return refuse(fault.Invalid, "the key is not a point of prime order")
	case !x.unused(op.Key):
		return refuse(fault.Invalid, "the mailbox has used this key before")
	}
	if g.caps >= maxCapabilities {
		x.forgetCapabilities()
	}
	if g.caps >= maxCapabilities {
		err := fault.New(fault.Limited, "delegate", "the mailbox has %d delegates", g.caps)
		err.RetryAfter = limitedFor
		return envelope.Result{}, err
	}
	x.addCapability(op.Key, want)
	return envelope.Result{}, nil
}

// addCapability makes an unused key a delegate.
func (x *run) addCapability(key [32]byte, c capability) {
	g := x.box.group
	x.m.tx.Put(TableGroupKey, pastKey(x.box.owner, key), (&groupKey{use: useDelegate, cap: c}).encode())
	g.serial = max(g.serial, c.serial)
	g.caps++
	x.dirty = true
}

// spend revokes the capability of a delegate that has stored its join.
func (x *run) spend() {
	if x.who != delegate {
		return
	}
	k := groupKey{use: useDelegate, cap: x.cap}
	k.cap.revoked = true
	if x.afterRestore() { // see undoJoins
		k.cap.serial = envelope.Serial(x.box.group.index, spentPlace)
	}
	x.m.tx.Put(TableGroupKey, pastKey(x.box.owner, x.key), k.encode())
}

func (c *capability) equal(o *capability) bool {
	return c.serial == o.serial && c.rights == o.rights && c.notAfter == o.notAfter &&
		c.generation == o.generation &&
		slices.Equal(c.namespaces, o.namespaces)
}

// revoke revokes capabilities and wakes the subscriptions that depend on them.
func (x *run) revoke(op envelope.Revoke) (envelope.Result, *fault.Error) {
	if err := x.mayDelegate(); err != nil {
		return envelope.Result{}, err
	}
	g := x.box.group
	if op.ByGeneration && op.Generation >= g.generation {
		return envelope.Result{}, fault.New(fault.Invalid, "revoke", "generation %d has not ended",
			op.Generation)
	}
	if op.ByGeneration {
		if floor := uint64(op.Generation) + 1; floor > g.floor {
			g.floor = floor
			x.revoked()
			return envelope.Result{}, nil
		}
		return envelope.Result{Existed: true}, nil
	}
	res, err := envelope.Result{}, fault.New(fault.NotFound, "revoke",
		"there is no capability with serial %d", op.Serial)
	x.eachCapability(func(key []byte, c capability) bool {
		if c.serial != op.Serial {
			return true
		}
		if err, res.Existed = nil, c.isRevoked(g); !res.Existed {
			c.revoked = true
			x.m.tx.Put(TableGroupKey, key, (&groupKey{use: useDelegate, cap: c}).encode())
			x.revoked()
		}
		return false
	})
	return res, err
}

// revokeKeys revokes the capabilities of the given keys, skipping keys that have none.
func (x *run) revokeKeys(op envelope.RevokeKeys) (envelope.Result, *fault.Error) {
	if err := x.mayDelegate(); err != nil {
		return envelope.Result{}, err
	}
	res := envelope.Result{Existed: true}
	for _, key := range op.Keys {
		k, ok := x.groupKey(x.box.owner, key)
		if !ok || k.use != useDelegate || k.cap.isRevoked(x.box.group) {
			continue
		}
		k.cap.revoked, res.Existed = true, false
		x.m.tx.Put(TableGroupKey, pastKey(x.box.owner, key), k.encode())
	}
	if !res.Existed {
		x.revoked()
	}
	return res, nil
}

func (x *run) revoked() {
	x.dirty = true
	x.events = append(x.events, Event{Kind: AuthorityChanged, Mailbox: x.id, Authority: x.box.authority})
}

// forgetCapabilities deletes revoked and expired capabilities to make room for new ones.
func (x *run) forgetCapabilities() {
	x.eachCapability(func(key []byte, c capability) bool {
		if c.isRevoked(x.box.group) || c.expired(x.now) {
			x.m.tx.Delete(TableGroupKey, key)
			x.box.group.caps--
			x.dirty = true
		}
		return true
	})
}

// eachCapability calls fn for the delegates of the mailbox, in the order of their keys, until it returns
// false.
func (x *run) eachCapability(fn func(key []byte, c capability) bool) {
	for from := x.box.owner.key(); ; {
		k, p := x.r.Next(TableGroupKey, from)
		if !hasPrefix(k, x.box.owner) {
			return
		}
		key := append([]byte(nil), k...)
		from = append(append([]byte(nil), k...), 0)
		row, ok := decodeGroupKey(p)
		if !ok {
			x.r.Fail(damaged("group key", key))
			return
		}
		if row.use == useDelegate && !fn(key, row.cap) {
			return
		}
	}
}

// regrant replaces the capabilities, which a repair of the log does not bring back. One that was revoked stays so.
func (x *run) regrant(op envelope.Regrant) (envelope.Result, *fault.Error) {
	if err := x.mayDelegate(); err != nil {
		return envelope.Result{}, err
	}
	g := x.box.group
	if op.Head != g.last {
		return envelope.Result{}, stale(x.box.certsHead(), "the log has another head")
	}
	wanted := make(map[[32]byte]capability, len(op.Grants))
	for _, d := range op.Grants {
		if d.Serial>>8 > g.index {
			return envelope.Result{}, fault.New(fault.Invalid, "regrant", "serial %d is of a later commit", d.Serial)
		}
		wanted[d.Key] = capabilityOf(d)
	}
	x.eachCapability(func(row []byte, c capability) bool {
		want, listed := wanted[[32]byte(row[ownerSize:])]
		if !listed || c.isRevoked(g) {
			want = c
			want.revoked = true
		}
		if want.revoked != c.revoked || !want.equal(&c) {
			x.m.tx.Put(TableGroupKey, row, (&groupKey{use: useDelegate, cap: want}).encode())
		}
		return true
	})
	missing := slices.DeleteFunc(slices.Clone(op.Grants), func(d envelope.Delegate) bool { return !x.unused(d.Key) || !validKey(d.Key) })
	if int(g.caps)+len(missing) > maxCapabilities {
		x.forgetCapabilities()
	}
	for _, d := range missing {
		if x.unused(d.Key) && g.caps < maxCapabilities { // the list may have a key twice
			x.addCapability(d.Key, wanted[d.Key])
		}
	}
	// An admin who is behind must not prevent the repair, which may have yet to begin.
	if head, _ := x.header(x.box.owner, envelope.GroupLog, x.box.certsHead()); head.storedAt > x.config.Loss.Restored {
		x.repairState().confirmed = true
	}
	x.revoked()
	return envelope.Result{}, nil
}
