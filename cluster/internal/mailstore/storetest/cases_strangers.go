package storetest

import (
	"bytes"
	"crypto/ed25519"
	"crypto/rand"
	"fmt"
	"time"

	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
)

// strangerRoom is how many messages strangers may have in an inbox.
const strangerRoom = 200

// flood stores strangers' messages in the inbox: large ones, then small ones.
func (u *user) flood(large, small int) {
	u.Helper()
	for i := range large + small {
		size := envelope.MaxBody
		if i >= large {
			size = 16
		}
		st := message("")
		st.Body = append(fmt.Appendf(nil, "%015d ", i), bytes.Repeat([]byte{'x'}, size-16)...)
		u.ok(u.acc.Request(nil, st), nil)
	}
}

func strangersNeverLockTheOwnerOut(u *user) {
	certs := u.begin()
	u.flood(341, 159) // as many as would fill the whole mailbox
	u.own(syncDelta("a contact was blocked"))
	u.own(envelope.Store{Namespace: envelope.Vault, Key: Key("0"), Body: make([]byte, 90<<10)})
	u.own(envelope.Store{Namespace: envelope.Days, Key: Key("tomorrow"), TTL: day, Body: []byte("record")})
	// A device is removed, the phrase recovers the account, and the replaced device contests that.
	certs = u.ok(u.acc.Change(envelope.Rotate, 2, certs), u.auth()).CertsHead
	u.ok(u.acc.Change(envelope.Recover, 3, certs), u.acc.MailboxKey())
	u.ok(u.acc.Request(u.acc.Authority(2), envelope.Store{Namespace: envelope.Contest, Key: contestKey(3),
		TTL: 90 * day, Body: []byte("that was not me")}), u.acc.Authority(2))
}

func oldestOfStrangersGoesFirst(u *user) {
	u.begin()
	for i := range strangerRoom + 3 {
		u.mail(fmt.Sprintf("m%d", i))
	}
	got := u.inbox()
	if len(got) != strangerRoom || string(got[0].Body) != "m3" {
		u.Fatalf("got %d messages from %q on, want %d from m3 on", len(got), got[0].Body, strangerRoom)
	}
	if again := u.mail("m0"); again.Existed {
		u.Error("got existed for a message that went, want a new envelope: its sender may try again")
	}
	large := message(string(make([]byte, envelope.MaxBody)))
	u.ok(u.acc.Request(nil, large), nil)
	u.own(envelope.DeleteBefore{Namespace: envelope.Inbox, Before: 1<<63 - 1})
	u.mail("room again")
	u.bodies(u.inbox(), "room again")
}

func contactsMailNeverGoesForAStrangers(u *user) {
	u.begin()
	u.own(AccessEntry(u.acc.Access(1)))
	from := func(key ed25519.PrivateKey, body string) {
		u.Helper()
		u.ok(u.acc.Request(key, message(body)), key)
	}
	from(u.acc.Access(1), "of a friend")
	from(u.auth(), "to myself")
	from(u.acc.Access(2), "with a key of the past")
	u.flood(5, strangerRoom)
	from(u.acc.Access(1), "of a friend again")
	got := u.inbox()
	u.bodies(got[:2], "of a friend", "to myself")
	u.bodies(got[len(got)-1:], "of a friend again")
	if string(got[2].Body) == "with a key of the past" {
		u.Error("got a message with an unknown key after a flood, want it gone like a stranger's")
	}

	// Blocking a contact deletes the access key, whose messages then count as a stranger's.
	u.own(AccessEntry(u.acc.Access(2)), envelope.Delete{Namespace: envelope.Access, Required: true,
		Hashes: []envelope.Hash{u.hash(AccessEntry(u.acc.Access(1)))}})
	from(u.acc.Access(1), "of somebody blocked")
	from(u.acc.Access(2), "of a friend with the new key")
	u.flood(5, strangerRoom)
	got = u.inbox()
	u.bodies(got[:4], "of a friend", "to myself", "of a friend again", "of a friend with the new key")
}

// accessKeysOpenNothingElse checks that, outside the inbox, an access key allows only what anyone may do.
func accessKeysOpenNothingElse(u *user) {
	u.begin()
	key := u.acc.Access(1)
	u.own(AccessEntry(key))
	by := func(want fault.Kind, key ed25519.PrivateKey, op envelope.Op) {
		u.Helper()
		if got := fault.KindOf(u.send(u.acc.Request(key, op), key).Err()); got != want {
			u.Errorf("%T: got %v, want %v", op, got, want)
		}
	}
	for _, key := range []ed25519.PrivateKey{key, u.acc.Access(2)} {
		by(0, key, envelope.Retrieve{Namespaces: []envelope.Namespace{envelope.Certs}})
		by(fault.Denied, key, envelope.Retrieve{Namespaces: []envelope.Namespace{envelope.Inbox}})
		by(fault.Denied, key, envelope.Retrieve{Namespaces: []envelope.Namespace{envelope.Access}})
		by(fault.Denied, key, syncDelta("x"))
		by(fault.Denied, key, AccessEntry(u.acc.Access(3)))
		by(fault.Denied, key, envelope.DeleteBefore{Namespace: envelope.Inbox, Before: 1<<63 - 1})
	}
	by(fault.Unauthenticated, nil, envelope.Retrieve{Namespaces: []envelope.Namespace{envelope.Access}})
	// Naming the key without its signature is refused.
	u.refused(fault.Unauthenticated, u.acc.Request(key, message("forged")), u.acc.Access(2))
	other := AccessEntry(key)
	other.Key = Key("elsewhere")
	by(fault.Invalid, u.auth(), other)
}

// strangersLearnNothingOfTheInbox checks that every request possible without the account's keys gets the same
// response before and after mail arrives.
func strangersLearnNothingOfTheInbox(u *user) {
	certs := u.begin()
	u.own(AccessEntry(u.acc.Access(1)))
	public := []envelope.Namespace{envelope.Certs, envelope.Days, envelope.Devices, envelope.Contest}
	var asked []*envelope.Request
	for _, key := range []ed25519.PrivateKey{nil, u.acc.Access(1), u.acc.Access(2)} {
		for _, op := range []envelope.Op{
			envelope.Info{},
			envelope.Retrieve{Namespaces: public},
			envelope.Retrieve{Namespaces: public, After: certs + 1},
			envelope.Retrieve{Namespaces: public[3:]},
			envelope.RetrieveKey{Namespace: envelope.Days, Key: Key("1")},
			envelope.Digest{Namespaces: public, UpTo: 1 << 62},
			envelope.Has{Namespace: envelope.Certs},
			envelope.Store{Namespace: envelope.Inbox, TTL: day, Body: []byte("known")},
			envelope.Store{Namespace: envelope.Inbox, TTL: day, Body: []byte("x"), IfHead: new(envelope.Seq)},
			envelope.Store{Namespace: envelope.Inbox, TTL: day, Body: []byte("x"),
				IfCerts: new(envelope.Seq)},
			envelope.Retrieve{Namespaces: []envelope.Namespace{envelope.Inbox}},
			envelope.DeleteBefore{Namespace: envelope.Inbox, Before: 1},
		} {
			asked = append(asked, u.acc.Request(key, op))
		}
	}
	answers := func() (out []string) {
		for i, r := range asked {
			key := []ed25519.PrivateKey{nil, u.acc.Access(1), u.acc.Access(2)}[i*3/len(asked)]
			resp := u.send(r, key)
			resp.Clock = 0 // of the node
			out = append(out, fmt.Sprintf("%x", resp.Encode()))
		}
		return out
	}
	u.ok(u.acc.Request(nil, envelope.Store{Namespace: envelope.Inbox, TTL: 2 * day, Body: []byte("known")}),
		nil)
	before := answers()
	for i := range 6 {
		u.mail(fmt.Sprint(i))
		u.own(syncDelta(fmt.Sprint(i)))
	}
	for i, got := range answers() {
		if got != before[i] {
			u.Errorf("%T %+v: got\n%s after mail came, want\n%s as before", asked[i].Ops[0], asked[i].Ops[0],
				got, before[i])
		}
	}

	// The numbers of public envelopes stored later do not reveal the mail count either.
	head := func() envelope.Seq {
		u.own(envelope.Store{Namespace: envelope.Days, Key: Key("tomorrow"), TTL: day,
			Body: []byte(rand.Text())})
		e := u.ok(u.acc.Request(nil, envelope.RetrieveKey{Namespace: envelope.Days, Key: Key("tomorrow")}),
			nil).Results[0].Envelopes[0]
		return e.Seq - envelope.Seq(e.StoredAt)
	}
	if u.h.Advance != nil {
		u.h.Advance(time.Minute)
		if got := head(); got != 0 {
			u.Errorf("got a number %d beyond the time of storing, want none", got)
		}
	}
}
