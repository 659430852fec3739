package client_test

import (
	"slices"
	"testing"
	"time"

	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

func receiptQuery(id ident.MessageID) *bodyv1.Body {
	return &bodyv1.Body{Kind: &bodyv1.Body_Receipt{Receipt: &bodyv1.Receipt{Kind: bodyv1.Receipt_KIND_QUERY,
		MessageIds: [][]byte{id[:]}}}}
}

// writesTo returns the number of writes to a device's mailbox since the last call.
func (l *nodeLog) writesTo(d *device) int {
	return len(slices.DeleteFunc(l.take(), func(s stored) bool { return s.mailbox != d.Mailbox() }))
}

// probed holds Alice, whose writes are logged, and a contact who probes her presence.
type probed struct {
	nodeLog
	alice, mallory *device
	message        ident.MessageID // that she has got from him
	group          ident.GroupID   // from which she has removed him
}

func newProbed(t *testing.T, m mailboxes) *probed {
	p := new(probed)
	p.alice, _ = createWith(t, p.config(t, m, "alice"), "Alice")
	p.mallory, _ = create(t, m, "Mallory")
	befriend(t, p.alice, p.mallory)
	p.message = p.mallory.send(t, p.alice.id(), "hello").ID
	p.group = p.alice.group(t, "club").ID
	p.alice.let(t, p.group, p.mallory)
	must(t, p.alice.Group(p.group).Remove(patient(t), p.mallory.id()))
	time.Sleep(untilRound() + time.Minute)
	p.take()
	return p
}

func (p *probed) send(body *bodyv1.Body) error { return p.mallory.SendBody(p.alice.id(), body) }

var probes = map[string]func(*probed) error{
	"query for a known message":    func(p *probed) error { return p.send(receiptQuery(p.message)) },
	"query for an unknown message": func(p *probed) error { return p.send(receiptQuery(ident.MessageID{1})) },
	"repeated message":             func(p *probed) error { return p.mallory.Repeat(p.alice.id(), p.message) },
	"invalid invitation": func(p *probed) error {
		return p.send(&bodyv1.Body{Kind: &bodyv1.Body_GroupInvitation{
			GroupInvitation: &bodyv1.GroupInvitation{GroupId: p.group[:], Invitation: []byte{1}}}})
	},
	"request to rejoin": func(p *probed) error {
		return p.send(&bodyv1.Body{Kind: &bodyv1.Body_GroupReturn{
			GroupReturn: &bodyv1.GroupReturn{GroupId: p.group[:], Request: []byte{1}}}})
	},
}

// repeat probes for two hours, in which Alice restarts, and returns the number of her answers.
func (p *probed) repeat(t *testing.T, probe func(*probed) error) int {
	for i := range 8 {
		if i == 5 {
			p.alice = p.alice.reopen(t)
		}
		must(t, probe(p))
		time.Sleep(15 * time.Minute)
	}
	return p.writesTo(p.mallory)
}

func TestInvisibleMailGetsFewAnswers(t *testing.T) {
	testenv.Extended(t)
	for name, probe := range probes {
		t.Run(name, func(t *testing.T) {
			inFakeTime(t, func(t *testing.T, m mailboxes) {
				p := newProbed(t, m)
				must(t, p.alice.SetSetting(t.Context(), "quiet", true))
				must(t, probe(p))
				time.Sleep(untilRound() - time.Second)
				if n := p.writesTo(p.mallory); n != 0 {
					t.Errorf("got %d answers before the round of quiet mode, want none", n)
				}
				time.Sleep(time.Minute)
				must(t, p.alice.SetSetting(t.Context(), "quiet", false))
				if n := p.repeat(t, probe); n != 3 {
					t.Errorf("got %d answers, want 3", n)
				}
			})
		})
	}
}

func TestBlockedFormerMemberGetsOneAnswer(t *testing.T) {
	testenv.Slow(t)
	inFakeTime(t, func(t *testing.T, m mailboxes) {
		p := newProbed(t, m)
		must(t, p.alice.Contact(p.mallory.id()).Block(t.Context()))
		if n := p.repeat(t, probes["request to rejoin"]); n != 1 {
			t.Errorf("got %d answers, want 1", n)
		}
	})
}

func TestWithheldReceiptsArriveLater(t *testing.T) {
	testenv.Slow(t)
	inFakeTime(t, func(t *testing.T, m mailboxes) {
		p := newProbed(t, m)
		probe := probes["query for a known message"]
		p.repeat(t, probe)
		for name, release := range map[string]func(){
			"after eight hours":     func() { time.Sleep(8 * time.Hour) },
			"with the next receipt": func() { p.mallory.send(t, p.alice.id(), "again") },
		} {
			must(t, p.mallory.ForgetReceipt(p.message))
			must(t, probe(p))
			time.Sleep(2 * time.Minute)
			if p.mallory.HasReceipt(p.message) {
				t.Fatal("got a receipt beyond the limit")
			}
			release()
			time.Sleep(2 * time.Minute)
			if !p.mallory.HasReceipt(p.message) {
				t.Errorf("got no receipt %s", name)
			}
		}
	})
}
