package client_test

import (
	"context"
	"crypto/rand"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/private"
	"github.com/starling-swarm/starling/internal/testkit/hostile"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
	"github.com/starling-swarm/starling/internal/unixms"
)

// A flooder is a modified client that fills a mailbox.
type flooder struct {
	t   *testing.T
	m   mailboxes
	box ident.MailboxID
	key account.Signer
}

// floodAs stops a device, and returns a flooder that has its keys.
func floodAs(t *testing.T, m mailboxes, d *device) flooder {
	t.Helper()
	time.Sleep(time.Minute)
	d.stop()
	keys, err := hostile.StealKeys(d.cfg.Dir)
	must(t, err)
	key, _ := keys.Authority()
	return flooder{t, m, keys.Mailbox(), key}
}

func (f flooder) do(ops ...envelope.Op) *envelope.Response {
	f.t.Helper()
	sign := func(node ident.NodeID, tag [32]byte, at unixms.Time, label string, b []byte) envelope.Signed {
		return envelope.Signed{TimeMS: at, Bytes: b, Signature: f.key.Sign(envelope.SignedBytes(label, node, tag, at, b))}
	}
	r := envelope.Request{Mailbox: f.box, Authority: f.key.Public(), Ops: ops}
	resp, _, err := f.m.Do(f.t.Context(), "send", f.box, r.Encode(), sign)
	must(f.t, err)
	return resp
}

// fill stores junk of falling sizes in each namespace, until that takes no more, or has taken more than it keeps.
func (f flooder) fill(namespaces ...envelope.Namespace) {
	f.t.Helper()
	for _, ns := range namespaces {
		rules, _ := envelope.RulesOf(ns)
		head := f.do(envelope.Info{}).CertsHead
		for size, taken := rules.MaxBody, 0; size >= 16 && taken < 5*smallMailbox; {
			put := envelope.Store{Namespace: ns, Body: make([]byte, size)}
			rand.Read(put.Body[:16])
			if rules.Keyed {
				put.Key = [envelope.KeySize]byte(put.Body)
			}
			if rules.Conditional {
				put.IfHead = &head
			}
			if !rules.Permanent {
				put.TTL = uint32(min(rules.MaxTTL, 30*wholeDay).Seconds())
			}
			resp := f.do(put)
			if errors.Is(resp.Err(), fault.Limited) {
				size /= 2
				continue
			}
			must(f.t, resp.Err())
			head = resp.CertsHead
			taken += size
		}
	}
}

// fillAll fills the namespaces that have a limit in bytes, in the order that leaves least room.
func (f flooder) fillAll() {
	f.t.Helper()
	f.fill(envelope.Application, envelope.Push, envelope.Vault, envelope.Days, envelope.Devices, envelope.Blobs, envelope.Staged,
		envelope.Sync, envelope.Inbox)
}

// fillContests changes the authority again and again, and stores junk as the contest of each former one. It returns the
// flooder that has the last.
func (f flooder) fillContests() flooder {
	f.t.Helper()
	for range envelope.SpareContests {
		var seed [private.Size]byte
		rand.Read(seed[:])
		next := private.KeyOf(seed).Signing()
		cert := envelope.Store{Namespace: envelope.Certs, IfHead: new(f.do(envelope.Info{}).CertsHead), Body: []byte(rand.Text())}
		must(f.t, f.do(cert, envelope.SetAuthority{Change: envelope.Rotate, Key: next.Public()}).Err())
		must(f.t, f.do(envelope.Store{Namespace: envelope.Contest, Key: envelope.ContestKey(f.key.Public()), TTL: account.ContestTTL,
			Body: []byte(rand.Text())}).Err())
		f.key = next
	}
	return f
}

// withSmallMailboxes runs a story of Alice and her friend Bob.
func withSmallMailboxes(t *testing.T, story func(t *testing.T, m mailboxes, alice, bob *device, words string)) {
	t.Helper()
	inFakeTime(t, func(t *testing.T, m mailboxes) {
		must(t, m.SetLimit("mailbox-bytes", smallMailbox))
		alice, words := create(t, m, "Alice")
		bob, _ := create(t, m, "Bob")
		befriend(t, alice, bob)
		story(t, m, alice, bob, words)
	})
}

func (d *device) wantContested(t *testing.T, id ident.AccountID) {
	t.Helper()
	time.Sleep(time.Minute)
	if _, err := d.Send(patient(t), id, client.Outgoing{Text: "4711"}); !errors.Is(err, fault.Denied) {
		t.Errorf("write to the contested account: got %v, want denied", err)
	}
}

func TestFullMailboxStopsNoContest(t *testing.T) {
	testenv.Slow(t)
	withSmallMailboxes(t, func(t *testing.T, m mailboxes, alice, bob *device, words string) {
		floodAs(t, m, recovered(t, m, words, "thief")).fillAll()
		if r, err := alice.Contest(patient(t)); err != nil || !r.Recorded || r.Told != 1 {
			t.Errorf("contest: got %+v, %v, want it recorded and Bob told", r, err)
		}
		bob.wantContested(t, alice.id())
	})
}

// Nodes of protocol 7 refuse the record if the mailbox is full, and any node does if its disk is.
func TestContactsAreToldOfAContestThatIsNotStored(t *testing.T) {
	testenv.Slow(t)
	for _, kind := range []fault.Kind{fault.Limited, fault.Unavailable} {
		t.Run(kind.Error(), func(t *testing.T) {
			withSmallMailboxes(t, func(t *testing.T, m mailboxes, alice, bob *device, words string) {
				alice.stop()
				alice.cfg.SetNetwork(func(n client.Network) client.Network { return refusesContests{n, kind} })
				alice = alice.reopen(t)
				recovered(t, m, words, "thief")
				time.Sleep(time.Minute)
				if r, err := alice.Contest(patient(t)); err != nil || r.Recorded || r.Told != 1 {
					t.Errorf("contest: got %+v, %v, want Bob told", r, err)
				}
				bob.wantContested(t, alice.id())
			})
		})
	}
}

// refusesContests rejects their records at once with Limited, and otherwise never answers.
type refusesContests struct {
	client.Network
	kind fault.Kind
}

func (n refusesContests) Do(ctx context.Context, purpose string, m ident.MailboxID, b []byte,
	sign client.SignFunc) (*envelope.Response, ident.Path, error) {
	if !storesIn(b, envelope.Contest) {
		return n.Network.Do(ctx, purpose, m, b, sign)
	}
	if n.kind != fault.Limited {
		<-ctx.Done()
	}
	return nil, ident.Path{}, fault.New(n.kind, "store contest", "refused")
}

func TestContactWhoseInboxWasFullFindsTheContest(t *testing.T) {
	testenv.Slow(t)
	withSmallMailboxes(t, func(t *testing.T, m mailboxes, alice, bob *device, words string) {
		thief := recovered(t, m, words, "thief")
		bob.send(t, alice.id(), "Bob has the thief's key of today")
		thief.message(t, "Bob has the thief's key of today")
		floodAs(t, m, bob).fill(envelope.Inbox) // as the thief can, with Bob's access key
		if r, err := alice.Contest(patient(t)); err != nil || !r.Recorded || r.Failed != 1 {
			t.Fatalf("contest: got %+v, %v, want it recorded, and Bob not reached", r, err)
		}
		bob.reopen(t).wantContested(t, alice.id())
	})
}

// A defense returns the device of Alice that is in the account afterwards, or nil.
type defense func(t *testing.T, m mailboxes, alice *device, stolen ident.DeviceID, words string) *device

func TestFullMailboxStopsNoDefenseAgainstAStolenDevice(t *testing.T) {
	testenv.Extended(t)
	for name, defend := range map[string]defense{
		"revoke": func(t *testing.T, _ mailboxes, alice *device, stolen ident.DeviceID, _ string) *device {
			must(t, alice.Device(stolen).Revoke(patient(t)))
			return alice
		},
		"revoke with the phrase": func(t *testing.T, _ mailboxes, alice *device, stolen ident.DeviceID, words string) *device {
			must(t, alice.Device(stolen).Expel(patient(t), words))
			return alice
		},
		"recover": func(t *testing.T, m mailboxes, _ *device, _ ident.DeviceID, words string) *device {
			return recovered(t, m, words, "new")
		},
		"rotate": func(t *testing.T, _ mailboxes, alice *device, stolen ident.DeviceID, _ string) *device {
			must(t, alice.Rotate(patient(t)))
			time.Sleep(time.Second) // the nodes refuse her snapshot
			must(t, alice.Device(stolen).Revoke(patient(t)))
			return alice
		},
		"turn the backup off": func(t *testing.T, m mailboxes, alice *device, stolen ident.DeviceID, _ string) *device {
			volumes := alice.volumes(t)
			must(t, alice.Backup().TurnOff(patient(t)))
			if left := blobBytes(m, volumes); len(volumes) == 0 || left != 0 {
				t.Errorf("%d volumes of the backup hold %d bytes, want some that are empty", len(volumes), left)
			}
			must(t, alice.Device(stolen).Revoke(patient(t)))
			return alice
		},
		"delete the account": func(t *testing.T, _ mailboxes, alice *device, _ ident.DeviceID, words string) *device {
			_, err := alice.DeleteAccount(patient(t), words)
			must(t, err)
			return nil
		},
	} {
		t.Run(name, func(t *testing.T) {
			withSmallMailboxes(t, func(t *testing.T, m mailboxes, alice, bob *device, words string) {
				must(t, alice.Backup().TurnOn(patient(t)))
				alice.backUp(t)
				stolen := link(t, m, alice, words, "stolen")
				device, id := stolen.Account().Device, alice.id()
				thief := floodAs(t, m, stolen)
				alice.stop() // her next process needs a new fencing token
				thief.fillAll()

				time.Sleep(time.Second)
				if name != "recover" {
					alice = alice.reopen(t)
					time.Sleep(time.Second)
				}
				alice = defend(t, m, alice, device, words)
				if err := thief.do(envelope.Retrieve{Namespaces: []envelope.Namespace{envelope.Inbox}}).Err(); err == nil {
					t.Error("the thief still reads the inbox")
				}
				if alice == nil {
					return
				}
				time.Sleep(5 * time.Minute)
				if days := len(m.Held(thief.box, envelope.Days)); days > account.RecordsAhead(directory.MinKeepDays) {
					t.Errorf("the mailbox has %d day records, want the junk deleted", days)
				}
				bob.send(t, id, "afterwards")
				alice.message(t, "afterwards")
				must(t, alice.Contact(bob.id()).Block(patient(t)))
				must(t, alice.ShareDocuments(patient(t)))
			})
		})
	}
}

func TestFullMailboxStopsNoDefenseAgainstAThiefOfThePhrase(t *testing.T) {
	testenv.Extended(t)
	withSmallMailboxes(t, func(t *testing.T, m mailboxes, alice, bob *device, words string) {
		taken := recovered(t, m, words, "thief")
		device := taken.Account().Device
		thief := floodAs(t, m, taken)
		thief.fillAll()
		thief.fill(envelope.Certs)
		must(t, alice.Device(device).Expel(patient(t), words))
		alice = alice.reopen(t)
		time.Sleep(5 * time.Minute)
		bob.send(t, alice.id(), "afterwards")
		alice.message(t, "afterwards")
	})
}

// Nodes cannot tell a revocation from the thief's own changes, and only a recovery lets them shorten the log.
func TestFullCertificateLogSendsTheOwnerToThePhrase(t *testing.T) {
	testenv.Extended(t)
	withSmallMailboxes(t, func(t *testing.T, m mailboxes, alice, bob *device, words string) {
		stolen := link(t, m, alice, words, "stolen")
		device := alice.Device(stolen.Account().Device)
		floodAs(t, m, stolen).fill(envelope.Certs)
		if err := device.Revoke(patient(t)); !errors.Is(err, fault.Limited) || !strings.Contains(err.Error(), "recovery phrase") {
			t.Errorf("revoke: got %v, want limited, and the advice to use the phrase", err)
		}
		must(t, device.Expel(patient(t), words))
		bob.send(t, alice.id(), "afterwards")
		alice.message(t, "afterwards")
	})
}

func TestFullInboxStopsNoBlock(t *testing.T) {
	testenv.Slow(t)
	withSmallMailboxes(t, func(t *testing.T, m mailboxes, alice, bob *device, words string) {
		tablet := link(t, m, alice, words, "tablet")
		alice.stop()
		floodAs(t, m, tablet).fill(envelope.Inbox) // as Bob can, with her access key
		alice = alice.reopen(t)
		must(t, alice.Contact(bob.id()).Block(patient(t)))
		must(t, alice.ShareDocuments(patient(t)))
		tablet = tablet.reopen(t)
		tablet.until(t, "the block", func() bool { return tablet.contact(t, bob.id()).Blocked })
	})
}

func TestCopyOfAProfileIsLockedOutOfAFullMailbox(t *testing.T) {
	testenv.Slow(t)
	withSmallMailboxes(t, func(t *testing.T, m mailboxes, alice, bob *device, _ string) {
		alice.stop()
		copied := alice.copyProfile(t)
		alice = alice.reopen(t)
		must(t, alice.stored(t, bob, "the original has the token"))
		floodAs(t, m, alice).fill(envelope.Vault, envelope.Sync)
		second := start(t, copied)
		time.Sleep(time.Second)
		if err := second.Rotate(patient(t)); !errors.Is(err, fault.Denied) {
			t.Errorf("store of the copy: got %v, want denied", err)
		}
	})
}

// The thief fills the certificate log (f), so that his next recovery (r) drops the one that Alice contests (c). Bob reads the
// log (b). The thief can also fill the room for such contests (j).
func TestFloodOfCertificatesHidesNoContest(t *testing.T) {
	testenv.Extended(t)
	for _, steps := range []string{"rfrc", "rcfr", "rbrbfrbc", "rjfrc"} {
		t.Run(steps, func(t *testing.T) {
			withSmallMailboxes(t, func(t *testing.T, m mailboxes, alice, bob *device, words string) {
				bob.stop()
				var thief flooder
				for _, step := range steps {
					switch step {
					case 'r':
						thief = floodAs(t, m, recovered(t, m, words, "thief"))
					case 'f':
						thief.fill(envelope.Certs)
					case 'j':
						thief = thief.fillContests()
					case 'b':
						bob = bob.reopen(t)
						_, err := bob.Contact(alice.id()).Safety(patient(t))
						must(t, err)
						bob.stop()
					case 'c':
						if r, err := alice.Contest(patient(t)); err != nil || r.Told != 1 {
							t.Fatalf("contest: got %+v, %v, want Bob told", r, err)
						}
					}
				}
				bob.reopen(t).wantContested(t, alice.id())
			})
		})
	}
}

func TestContestWithoutProofCountsOnce(t *testing.T) {
	testenv.Slow(t)
	withSmallMailboxes(t, func(t *testing.T, m mailboxes, alice, bob *device, words string) {
		thief := floodAs(t, m, recovered(t, m, words, "thief")).fillContests()
		back := recovered(t, m, words, "back")
		mine, err := back.Contact(bob.id()).Safety(patient(t))
		must(t, err)
		seen, err := bob.Contact(alice.id()).Safety(patient(t))
		if err != nil || !seen.Contested {
			t.Fatalf("safety: got %+v, %v, want contested", seen, err)
		}
		_, err = bob.Contact(alice.id()).Verify(patient(t), mine.Mine)
		must(t, err)

		time.Sleep(time.Minute)
		must(t, thief.do(envelope.Store{Namespace: envelope.Contest, Key: envelope.ContestKey(thief.key.Public()),
			TTL: account.ContestTTL, Body: []byte("junk")}).Err())
		if seen, err := bob.Contact(alice.id()).Safety(patient(t)); err != nil || seen.Contested {
			t.Errorf("safety after more junk: got %+v, %v, want it not contested", seen, err)
		}
	})
}
