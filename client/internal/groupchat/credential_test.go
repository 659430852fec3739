package groupchat

import (
	"crypto/rand"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/people"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/cluster/clustertest"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

func TestOnlyTheNewestGenerationAdmits(t *testing.T) {
	testenv.Slow(t)
	play(t, func(t *testing.T, m *clustertest.Mailboxes) {
		all, id := band(t, m, 2)
		alice, bob := all[0], all[1]
		sign := [32]byte{7}
		old, err := bob.member.Credential(id, sign)
		if err != nil {
			t.Fatal(err)
		}
		look := func(credential []byte) error {
			ok(t, "read certificates", alice.people.Fetch(patient(t), bob.id(), 0))
			return alice.judgeNewcomer(id, bob.id(), sign, credential)
		}
		if err := look(old); err != nil {
			t.Errorf("with the newest generation: %v", err)
		}
		if err := alice.judgeNewcomer(id, bob.id(), [32]byte{8}, old); !errors.Is(err, fault.Denied) {
			t.Errorf("for another key: got %v, want Denied", err)
		}
		bob.renew(t)
		if err := look(old); !errors.Is(err, fault.Denied) {
			t.Errorf("with a generation that is over: got %v, want Denied", err)
		}
		fresh, err := bob.member.Credential(id, sign)
		if err != nil {
			t.Fatal(err)
		}
		if err := look(fresh); err != nil {
			t.Errorf("with the newest generation again: %v", err)
		}
		if err := alice.judgeForged(id, bob.id()); !errors.Is(err, fault.Denied) {
			t.Errorf("a member with a key that is not the account's: got %v, want Denied", err)
		}
		stranger := create(t, m)
		if err := alice.judgeNewcomer(id, stranger.id(), sign, fresh); !errors.Is(err, fault.NotFound) {
			t.Errorf("of an account that is not known: got %v, want NotFound", err)
		}
	})
}

func TestPictureIsHeldUntilTheMemberIsVerified(t *testing.T) {
	play(t, func(t *testing.T, m *clustertest.Mailboxes) {
		all, id := band(t, m, 2)
		alice, bob := all[0], all[1]
		synctest.Wait()
		profile := &bodyv1.Profile{ChangedAt: int64(bob.core.NowMS()) + 1,
			Picture: &bodyv1.Attachment{Preview: []byte("smile")}}
		alice.know(t, bob.id(), func(_ *store.Tx, p *people.Person) error {
			p.Certs, p.Chain, p.CertsHead = nil, nil, 0
			return nil
		})
		ok(t, "receive profile", alice.core.Update(func(tx *store.Tx, fx *core.Effects) error {
			g, err := alice.member.Get(tx, id)
			if err != nil {
				return err
			}
			tx.DropGroupVouches(id, 0)
			verified, err := alice.member.VerifyMember(tx, g, bob.id(), false)
			if err != nil {
				return err
			}
			alice.member.ApplyProfile(tx, fx, g, bob.id(), profile, verified)
			if got, _ := tx.Picture(bob.id()); len(got) != 0 {
				t.Errorf("before the check: got picture %q, want none", got)
			}
			return tx.Err()
		}))
		time.Sleep(time.Second)
		ok(t, "read picture", alice.core.View(func(tx *store.Tx) error {
			if got, _ := tx.Picture(bob.id()); string(got) != "smile" {
				t.Errorf("after the check: got picture %q, want smile", got)
			}
			return tx.Err()
		}))
	})
}

// renew begins a generation of the account.
func (d *device) renew(t testing.TB) {
	t.Helper()
	key, err := d.core.Keys.Authority()
	ok(t, "account's key", err)
	var change *account.Change
	d.core.Keys.Read(func(s *account.State) {
		change, err = s.Rotate(rand.Reader, account.Rotation{}, d.core.Net.Now())
	})
	ok(t, "make a generation", err)
	ok(t, "take part in it", d.core.Begin(patient(t), change, key))
}

// judgeForged judges a member with a signing key that its account did not vouch for, as a dishonest admin
// would have added it.
func (d *device) judgeForged(id ident.GroupID, account ident.AccountID) (err error) {
	d.core.View(func(tx *store.Tx) error {
		g, gerr := d.member.Get(tx, id)
		if gerr != nil {
			err = gerr
			return nil
		}
		m := *g.State.Member(account)
		m.Sign[0] ^= 1
		m.Joined += 1_000 // of another stay
		err = d.member.CheckCredential(tx, id, &m)
		return nil
	})
	return err
}

// judgeNewcomer judges an account that asks to be let in with a credential that some generation of it made.
func (d *device) judgeNewcomer(id ident.GroupID, account ident.AccountID, sign [32]byte,
	credential []byte) (err error) {
	d.core.View(func(tx *store.Tx) error {
		err = d.member.CheckCredential(tx, id, &groups.Member{Account: account, Sign: sign,
			Credential: credential})
		return nil
	})
	return err
}
