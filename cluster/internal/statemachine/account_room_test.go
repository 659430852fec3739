package statemachine_test

import (
	"crypto/ed25519"
	"encoding/binary"
	"testing"

	"github.com/starling-swarm/starling/cluster/internal/mailstore/storetest"
	"github.com/starling-swarm/starling/cluster/internal/statemachine"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// robbedAccount is an account's mailbox with the smallest quota.
type robbedAccount struct {
	*swarm
	g     int // the current generation
	certs envelope.Seq
	n     uint64 // makes keys and bodies differ
}

func protocol8() statemachine.Config {
	config := repairConfig(statemachine.Loss{})
	config.QuotaBytes = 1 << 20
	return config
}

func newRobbedAccount(t *testing.T, config statemachine.Config) *robbedAccount {
	a := &robbedAccount{swarm: newSwarm(t, config)}
	a.want(a.change(envelope.Genesis), 0)
	return a
}

func (a *robbedAccount) send(key ed25519.PrivateKey, ops ...envelope.Op) *envelope.Response {
	a.t.Helper()
	resp, err := a.rep.Do(a.t.Context(), a.acc.Mailbox(), a.acc.Request(key, ops...).Encode(),
		storetest.Signer(envelope.LabelRequest, key))
	if err != nil {
		a.t.Fatal(err)
	}
	a.certs = resp.CertsHead
	return resp
}

// record returns a new store of at most size bytes.
func (a *robbedAccount) record(ns envelope.Namespace, size int) envelope.Store {
	rules, _ := envelope.RulesOf(ns)
	a.n++
	put := envelope.Store{Namespace: ns, Body: make([]byte, min(size, rules.MaxBody))}
	binary.BigEndian.PutUint64(put.Body, a.n)
	if rules.Keyed {
		binary.BigEndian.PutUint64(put.Key[:], a.n)
	}
	if !rules.Permanent {
		put.TTL = uint32(rules.MaxTTL.Seconds())
	}
	return put
}

// change starts the next generation, with further operations in its request.
func (a *robbedAccount) change(kind envelope.AuthorityChange, more ...envelope.Op) *envelope.Response {
	a.t.Helper()
	key := a.acc.MailboxKey()
	if kind == envelope.Rotate {
		key = a.acc.Authority(a.g)
	}
	resp := a.send(key, append(a.acc.Change(kind, a.g+1, a.certs).Ops, more...)...)
	if resp.Err() == nil {
		a.g++
	}
	return resp
}

// largestChange is change with records of the largest size that a client stores.
func (a *robbedAccount) largestChange(kind envelope.AuthorityChange) *envelope.Response {
	a.t.Helper()
	ops := []envelope.Op{a.record(envelope.Devices, 64<<10), a.record(envelope.Vault, 2<<10)}
	for range 16 {
		ops = append(ops, a.record(envelope.Days, 2<<10))
	}
	return a.change(kind, ops...)
}

func (a *robbedAccount) contest(g int) *envelope.Response {
	a.t.Helper()
	key := a.acc.Authority(g)
	put := a.record(envelope.Contest, 1<<10)
	put.Key = envelope.ContestKey([32]byte(key.Public().(ed25519.PublicKey)))
	return a.send(key, put)
}

// fill has store take junk of falling sizes for each namespace, until it refuses or has taken more than any pool holds.
func (a *robbedAccount) fill(store func(envelope.Store) *envelope.Response, namespaces ...envelope.Namespace) {
	a.t.Helper()
	for _, ns := range namespaces {
		for size, taken := 64<<10, 0; size >= 8 && taken < 1200; {
			put := a.record(ns, size)
			if resp := store(put); resp.Err() != nil {
				a.want(resp, fault.Limited)
				size /= 2
			} else {
				taken += 1 + len(put.Body)>>12
			}
		}
	}
}

func (a *robbedAccount) store(put envelope.Store) *envelope.Response {
	return a.send(a.acc.Authority(a.g), put)
}

// wantAtMost checks the size of the mailbox, and its tables.
func (a *robbedAccount) wantAtMost(bytes uint64) {
	a.t.Helper()
	if held := a.send(a.acc.Authority(a.g), envelope.Info{}).Results[0].Info.Bytes; held > bytes {
		a.t.Errorf("the mailbox holds %d bytes, want at most %d", held, bytes)
	}
	if err := statemachine.Audit(a.mem); err != nil {
		a.t.Errorf("audit: %v", err)
	}
}

func TestNoJunkBlocksTheDefenseOfAnAccount(t *testing.T) {
	testenv.Extended(t)
	keys := []envelope.Namespace{envelope.Vault, envelope.Days, envelope.Devices}
	for name, attack := range map[string]func(*robbedAccount){
		"every namespace": func(a *robbedAccount) {
			a.fill(a.store, envelope.Application, envelope.Push, envelope.Sync, envelope.Inbox)
			a.fill(a.store, keys...)
		},
		"chunks of files": func(a *robbedAccount) { a.fill(a.store, envelope.Blobs) },
		"staged commits":  func(a *robbedAccount) { a.fill(a.store, envelope.Staged) },
		"certificates": func(a *robbedAccount) {
			a.fill(func(put envelope.Store) *envelope.Response {
				put.IfHead = new(a.certs)
				return a.store(put)
			}, envelope.Certs)
		},
		"inside rotations": func(a *robbedAccount) {
			a.fill(func(put envelope.Store) *envelope.Response { return a.change(envelope.Rotate, put) }, keys...)
		},
		"inside recoveries": func(a *robbedAccount) {
			a.fill(func(put envelope.Store) *envelope.Response { return a.change(envelope.Recover, put) }, keys...)
		},
		"contests": func(a *robbedAccount) {
			for a.g < 700 && a.change(envelope.Rotate).Err() == nil {
				a.contest(a.g - 1)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			a := newRobbedAccount(t, protocol8())
			const owner = 1
			a.want(a.change(envelope.Recover), 0)
			attack(a)
			a.want(a.contest(owner), 0)
			a.want(a.largestChange(envelope.Rotate), 0)
			a.want(a.largestChange(envelope.Recover), 0)
			a.want(a.store(a.record(envelope.Access, 32)), 0)
			a.wantAtMost(7 << 20) // 2 MiB each of days and devices, the vault, and a wrap for each change
		})
	}
}

func TestFullVaultTakesOneWrapAndRecordsThatDoNotGrow(t *testing.T) {
	a := newRobbedAccount(t, protocol8())
	record := a.record(envelope.Vault, 100)
	a.want(a.store(record), 0)
	a.fill(a.store, envelope.Vault)
	a.want(a.change(envelope.Rotate, a.record(envelope.Vault, 2<<10+1)), fault.Limited)
	a.want(a.change(envelope.Rotate, a.record(envelope.Vault, 2<<10), a.record(envelope.Vault, 8)), fault.Limited)
	a.want(a.change(envelope.Rotate, a.record(envelope.Vault, 2<<10)), 0)

	record.Body = make([]byte, 101)
	a.want(a.store(record), fault.Limited)
	record.Body = make([]byte, 100)
	a.want(a.store(record), 0)
}

func TestOrdinaryStoresDisplaceNoKeys(t *testing.T) {
	testenv.Slow(t)
	a := newRobbedAccount(t, protocol8())
	for _, ns := range []envelope.Namespace{envelope.Days, envelope.Devices} {
		honest := a.record(ns, 100)
		a.want(a.store(honest), 0)
		a.fill(a.store, ns)
		a.want(a.store(a.record(ns, 100)), fault.Limited)
		a.want(a.largestChange(envelope.Rotate), 0)
		a.want(a.send(nil, envelope.RetrieveKey{Namespace: ns, Key: honest.Key}), 0)
	}
}

// The thief of the phrase stores a wrap and a contest with each of his recoveries.
func TestEndlessRecoveriesFillNoNode(t *testing.T) {
	testenv.Extended(t)
	a := newRobbedAccount(t, protocol8())
	a.want(a.change(envelope.Recover), 0)
	for range 10_000 {
		a.want(a.change(envelope.Recover, a.record(envelope.Vault, 2<<10)), 0)
		a.want(a.contest(a.g-1), 0)
	}
	a.want(a.contest(1), fault.Limited)
	const vault, contests, rest = 17 << 20, 4096 * (1<<10 + statemachine.EntryOverhead), 2 << 20
	a.wantAtMost(vault + contests + rest)
}

// A replica of protocol 7 refuses these, so the others must too.
func TestOwnLimitsWaitForAllNodes(t *testing.T) {
	config := protocol8()
	config.Repairs = false
	a := newRobbedAccount(t, config)
	a.want(a.change(envelope.Recover), 0)
	a.fill(a.store, envelope.Blobs)
	for _, ns := range []envelope.Namespace{envelope.Days, envelope.Devices, envelope.Vault, envelope.Access} {
		a.want(a.store(a.record(ns, 32)), fault.Limited)
	}
	a.want(a.contest(1), fault.Limited)
	a.want(a.change(envelope.Recover), fault.Limited)

	a.rep.Configure(protocol8())
	a.want(a.contest(1), 0)
	a.want(a.largestChange(envelope.Recover), 0)
}
