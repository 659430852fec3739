package client_test

import (
	"crypto/ed25519"
	"crypto/rand"
	"fmt"
	"math"
	"slices"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/devicesync"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/testkit/hostile"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
	"github.com/starling-swarm/starling/internal/unixms"
)

// far is the last day of which documents can speak.
var far = unixms.Time(253_402_300_000_000)

// liar is a device of an account that lies to the others. It has all keys until it is removed.
type liar struct {
	*device
	t *testing.T
}

// do stores in the account's mailbox, whatever becomes of it.
func (l *liar) do(ops ...envelope.Op) *envelope.Response {
	l.t.Helper()
	resp, err := l.Put(patient(l.t), ops...)
	must(l.t, err)
	return resp
}

// document stores a document: a delta, or under a key of the vault.
func (l *liar) document(ns envelope.Namespace, key [envelope.KeySize]byte, plain []byte) envelope.Hash {
	l.t.Helper()
	var body []byte
	var mailbox ident.MailboxID
	var err error
	l.Keys(func(s *account.State) {
		mailbox = s.Mailbox()
		body, err = s.SealDocument(rand.Reader, plain)
	})
	must(l.t, err)
	l.do(envelope.Store{Namespace: ns, Key: key, Body: body})
	return envelope.HashOf(mailbox, ns, key, body)
}

// documents returns all that can be said about a contact, in every field that this version or a later one
// has: with dates in the far future, the largest numbers and a value of each length that a field can have.
func (l *liar) documents(about ident.AccountID) (all []*devicesync.Replica) {
	l.t.Helper()
	for i, value := range [][]byte{nil, {1}, slices.Repeat([]byte{0xff}, 8), slices.Repeat([]byte{0x7f}, 9),
		append(slices.Repeat([]byte{0}, 2), slices.Repeat([]byte{0x99}, 14)...),
		slices.Repeat([]byte{0xfe}, 300)} {
		r := devicesync.New(ident.DeviceID{byte(i)})
		for _, doc := range append(slices.Clone(devicesync.Docs), 77) {
			for no := uint16(1); no < 20; no++ {
				for _, subject := range []string{"", string(about[:]), "nobody"} {
					must(l.t, r.Set(far, devicesync.Field{Doc: doc, No: no, Shape: devicesync.Latest}, subject, value))
					must(l.t, r.Raise(devicesync.Field{Doc: doc, No: no, Shape: devicesync.Highest}, subject,
						math.MaxUint64-uint64(i)))
					must(l.t, r.Add(devicesync.Field{Doc: doc, No: no, Shape: devicesync.Set}, subject, about[:]))
				}
			}
		}
		all = append(all, r)
	}
	return all
}

// snapshot writes a snapshot with these parts, and what lie makes of its manifest.
func (l *liar) snapshot(parts [][]byte, lie func(*devicesync.Manifest)) {
	l.t.Helper()
	m := &devicesync.Manifest{UpTo: math.MaxUint64}
	rand.Read(m.ID[:])
	for i, part := range parts {
		m.Parts = append(m.Parts, l.document(envelope.Vault, devicesync.PartKey(m.ID, i), part))
	}
	lie(m)
	l.document(envelope.Vault, devicesync.ManifestKey(), m.Encode())
}

// begin begins a generation of another time, and with another device group if there is one.
func (l *liar) begin(now time.Time, group func([]byte) []byte) {
	l.t.Helper()
	var c *account.Change
	var err error
	l.Keys(func(s *account.State) { c, err = s.Rotate(rand.Reader, account.Rotation{}, now) })
	must(l.t, err)
	for i, op := range c.Request.Ops {
		if st, ok := op.(envelope.Store); ok && st.Namespace == envelope.Devices && group != nil {
			st.Body = group(st.Body)
			c.Request.Ops[i] = st
		}
	}
	l.do(c.Request.Ops...)
}

// TestDeviceThatLiesIsRemovedAndForgotten has one device of an account lie to the others in all that they
// read of it. Another device removes it; then messages, contacts, numbers and dates are the user's again, on
// every device that is left and on a new one.
func TestDeviceThatLiesIsRemovedAndForgotten(t *testing.T) {
	testenv.Extended(t)
	t.Parallel()
	for name, lie := range map[string]func(l *liar, about ident.AccountID){
		"deltas": func(l *liar, about ident.AccountID) {
			for _, r := range l.documents(about) {
				for d := r.Delta(); d != nil; d = r.Delta() {
					l.document(envelope.Sync, [16]byte{}, d)
					must(l.t, r.Acked(d, far))
				}
			}
		},
		"snapshots": func(l *liar, about ident.AccountID) {
			for _, r := range l.documents(about) {
				for d := r.Delta(); d != nil; d = r.Delta() {
					must(l.t, r.Acked(d, far))
				}
				l.snapshot(r.Snapshot(), func(*devicesync.Manifest) {})
				time.Sleep(time.Minute)
			}
		},
		"snapshots of nothing": func(l *liar, about ident.AccountID) {
			l.snapshot([][]byte{{2, 0, 0}}, func(m *devicesync.Manifest) { m.Parts[0][0]++ })
		},
		"noise": func(l *liar, about ident.AccountID) {
			noise := make([]byte, 60<<10)
			for i := range 8 {
				rand.Read(noise)
				l.do(envelope.Store{Namespace: envelope.Sync, Body: noise})
				l.document(envelope.Sync, [16]byte{}, noise[:i])
			}
			l.snapshot([][]byte{noise}, func(*devicesync.Manifest) {})
			time.Sleep(time.Minute)
			l.do(envelope.Store{Namespace: envelope.Vault, Key: devicesync.ManifestKey(), Body: noise})
		},
		"copies": func(l *liar, about ident.AccountID) {
			bodies := [][]byte{nil, slices.Repeat([]byte{0xff}, 500)}
			for _, c := range hostile.Variants(func() *account.SentCopy {
				return &account.SentCopy{To: about.Key(), SentAt: far, Body: []byte("\x0a\x03\x0a\x01x")}
			}) {
				bodies = append(bodies, c.Encode())
			}
			for kind := range account.CopyKind(12) {
				for _, body := range bodies {
					var sealed []byte
					var err error
					l.Keys(func(s *account.State) { sealed, err = s.SealCopy(rand.Reader, kind, body, time.Now()) })
					must(l.t, err)
					l.do(envelope.Store{Namespace: envelope.Sync, TTL: 3600, Body: sealed})
				}
			}
		},
		"no room": func(l *liar, _ ident.AccountID) {
			for _, ns := range []envelope.Namespace{envelope.Sync, envelope.Vault, envelope.Devices} {
				for range 150 { // more than the vault takes; the others have far more room
					st := envelope.Store{Namespace: ns, Body: make([]byte, 60<<10)}
					rand.Read(st.Body[:16])
					if ns != envelope.Sync {
						st.Key = [16]byte(st.Body)
					}
					if ns == envelope.Devices {
						st.TTL = 30 * 24 * 3600
					}
					if resp, err := l.Put(patient(l.t), st); err != nil || resp.Err() != nil {
						break
					}
				}
			}
		},
		"a generation of long ago":      func(l *liar, _ ident.AccountID) { l.begin(time.Unix(1e6, 0), nil) },
		"a generation of years to come": func(l *liar, _ ident.AccountID) { l.begin(time.Now().AddDate(50, 0, 0), nil) },
		"a generation for nobody": func(l *liar, _ ident.AccountID) {
			l.begin(time.Now(), func(b []byte) []byte { return b[:len(b)/2] })
		},
		"other keys and no certificate": func(l *liar, _ ident.AccountID) {
			public, _, err := ed25519.GenerateKey(rand.Reader)
			must(l.t, err)
			head := l.do(envelope.Info{}).CertsHead
			l.do(envelope.Store{Namespace: envelope.Certs, IfHead: &head, Body: []byte("none")},
				envelope.SetAuthority{Change: envelope.Rotate, Key: [32]byte(public)})
		},
	} {
		t.Run(name, func(t *testing.T) {
			testenv.LongExcept(t, "deltas", "copies", "a_generation_for_nobody")
			inFakeTime(t, func(t *testing.T, m mailboxes) {
				alice, words := create(t, m, "Alice")
				bob, _ := create(t, m, "Bob")
				bob.send(t, alice.id(), "before")
				alice.message(t, "before")
				_, err := alice.Conversation(bob.id()).MarkRead(patient(t))
				must(t, err)
				alice.send(t, bob.id(), "hello")
				tablet := link(t, m, alice, words, "tablet")
				l := &liar{link(t, m, alice, words, "liar"), t}
				time.Sleep(time.Minute)
				lie(l, bob.id())
				l.stop()
				time.Sleep(2 * time.Minute)

				thief := l.Account().Device
				if err := alice.Device(thief).Revoke(patient(t)); err != nil {
					t.Logf("only the phrase removes it: %v", err)
					must(t, alice.Device(thief).Expel(patient(t), words))
					alice = alice.reopen(t)
				}
				time.Sleep(2 * time.Minute)
				devices := []*device{alice}
				if !tablet.Account().Revoked {
					devices = append(devices, tablet)
				}
				devices = append(devices, link(t, m, alice, words, "phone"))

				// What it said about the contact the user says otherwise, once.
				_, err = alice.AddContact(patient(t), bob.id(), "my Bob")
				must(t, err)
				must(t, alice.Contact(bob.id()).Unblock(patient(t)))
				must(t, alice.Conversation(bob.id()).Show(patient(t)))
				time.Sleep(20 * time.Minute)
				for i := range 2 {
					text := fmt.Sprint("after ", i)
					bob.send(t, alice.id(), text)
					time.Sleep(time.Minute)
					for _, d := range devices {
						if got := d.texts(t, bob.id()); !slices.Contains(got, text) {
							t.Errorf("%s has %q, want %q too", d.cfg.Label, got, text)
						}
						if c := d.contact(t, bob.id()); c.Nick != "my Bob" || c.Blocked {
							t.Errorf("%s has contact %+v, want one called my Bob", d.cfg.Label, c)
						}
						if c := d.conv(t, bob.id()); c.Unread != 1 || c.Hidden {
							t.Errorf("%s has conversation %+v, want one that is unread", d.cfg.Label, c)
						}
					}
					_, err := alice.Conversation(bob.id()).MarkRead(patient(t))
					must(t, err)
					time.Sleep(20 * time.Minute)
				}
				size := 0
				for _, ns := range []envelope.Namespace{envelope.Sync, envelope.Vault, envelope.Devices} {
					for _, e := range m.Held(mailboxOf(t, m, alice.id()), ns) {
						size += len(e.Body)
					}
				}
				if size > 1<<20 {
					t.Errorf("%d bytes are left in the mailbox, want what the devices wrote", size)
				}
				sent := alice.send(t, bob.id(), "all is well")
				if _, err := alice.Wait(patient(t), sent.ID, client.StateStored); err != nil {
					t.Error(err)
				}
			})
		})
	}
}
