package groupchat

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/cluster/clustertest"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
)

// echo is a network in which every request arrives again when the test says so.
type echo struct {
	core.Network
	mu   sync.Mutex
	sent []func()
}

func (e *echo) Do(ctx context.Context, purpose string, m ident.MailboxID, b []byte,
	sign core.SignFunc) (*envelope.Response, ident.Path, error) {
	e.mu.Lock()
	e.sent = append(e.sent, func() { e.Network.Do(context.WithoutCancel(ctx), purpose, m, b, sign) })
	e.mu.Unlock()
	return e.Network.Do(ctx, purpose, m, b, sign)
}

func (e *echo) take() (sent []func()) {
	e.mu.Lock()
	defer e.mu.Unlock()
	sent, e.sent = e.sent, nil
	return sent
}

func TestLateRequestToClearSparesNewerMessages(t *testing.T) {
	play(t, func(t *testing.T, m *clustertest.Mailboxes) {
		line, cfg := &echo{}, configure(t, m)
		cfg.wrap = func(inner core.Network) core.Network {
			line.Network = inner
			return line
		}
		alice := createWith(t, cfg)
		id := alice.group(t, "Friends").ID
		alice.say(t, id, "before")
		time.Sleep(time.Second)
		line.take()
		ok(t, "clear", alice.ClearMailbox(patient(t), id))
		clearing := line.take()
		mailbox := alice.member.MailboxID(id)
		if left := m.Held(mailbox, envelope.GroupMail); len(left) != 0 {
			t.Fatalf("got %d messages after the clearing, want none", len(left))
		}

		time.Sleep(time.Second)
		alice.say(t, id, "since")
		time.Sleep(time.Second)
		want := len(m.Held(mailbox, envelope.GroupMail))
		for _, arrive := range clearing {
			arrive()
		}
		if got := len(m.Held(mailbox, envelope.GroupMail)); got != want || want == 0 {
			t.Errorf("got %d of %d later messages, want all", got, want)
		}
	})
}
