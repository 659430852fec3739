package bot

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/starling-swarm/starling/internal/fault"
)

// memory is a log in memory: message n of conversation c is "cn".
type memory struct {
	mu      sync.Mutex
	items   []Item[string]
	acked   int64
	answers []string
	aside   []int64
}

func (m *memory) Read(ctx context.Context, after int64) ([]Item[string], error) {
	m.mu.Lock()
	after = max(after, m.acked)
	m.mu.Unlock()
	if rest := m.items[after:]; len(rest) > 0 {
		return rest[:min(len(rest), 7)], nil
	}
	<-ctx.Done()
	return nil, ctx.Err()
}

func (m *memory) Ack(_ context.Context, seq int64) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.acked = max(m.acked, seq)
	return nil
}

func (m *memory) Answer(_ context.Context, _ Item[string], text string) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.answers = append(m.answers, text)
	return nil
}

func (m *memory) SetAside(_ context.Context, seq int64, _ error) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.aside = append(m.aside, seq)
	return nil
}

func newMemory(n int, conversations string) *memory {
	m := &memory{}
	for i := range n {
		c := string(conversations[i%len(conversations)])
		m.items = append(m.items, Item[string]{Seq: int64(i + 1), Conversation: c, Message: fmt.Sprint(c, i)})
	}
	return m
}

// live runs a bot for a while.
func (m *memory) live(t *testing.T, d time.Duration, handle Handler[string]) {
	t.Helper()
	ctx, stop := context.WithTimeout(t.Context(), d)
	defer stop()
	if err := Run(ctx, m, handle); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("got %v, want the end of the context", err)
	}
}

func of(conversation byte, all []string) []string {
	return slices.DeleteFunc(slices.Clone(all), func(s string) bool { return s[0] != conversation })
}

func TestFailureDelaysOnlyItsConversation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMemory(20, "ab")
		fails := 3
		m.live(t, 5*time.Second, func(_ context.Context, text string) (string, error) {
			if text == "a4" && fails > 0 {
				fails--
				return "", errors.New("not now")
			}
			return text, nil
		})
		if got := of('b', m.answers); len(got) != 10 || m.acked != 4 {
			t.Errorf("while a4 fails: got %q and acknowledged up to %d, want all of b, and 4", got, m.acked)
		}
		m.live(t, 5*time.Second, func(_ context.Context, text string) (string, error) { return text, nil })
		got := slices.Compact(of('a', m.answers))
		if !slices.IsSortedFunc(got, func(a, b string) int { return len(a) - len(b) }) || len(got) != 10 ||
			m.acked != 20 {
			t.Errorf("got %q and acknowledged up to %d, want all of a in order", got, m.acked)
		}
	})
}

func TestPermanentFailureIsSetAside(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, tries := newMemory(4, "a"), 0
		m.live(t, time.Hour, func(_ context.Context, text string) (string, error) {
			if text == "a1" {
				tries++
				return "", errors.New("never")
			}
			return text, nil
		})
		if tries != Tries || !slices.Equal(m.aside, []int64{2}) || len(m.answers) != 3 || m.acked != 4 {
			t.Errorf("got %d tries, %v aside, answers %q, acknowledged up to %d", tries, m.aside, m.answers, m.acked)
		}
	})
}

// refusing is the log of a bot that was removed from group a.
type refusing struct{ *memory }

func (r refusing) Answer(ctx context.Context, to Item[string], text string) error {
	if to.Conversation == "a" {
		return fault.New(fault.Denied, "send", "not a member")
	}
	return r.memory.Answer(ctx, to, text)
}

func TestRefusedAnswersHoldUpNoOtherConversation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const backlog = 2 * maxWaiting
		m := newMemory(backlog+1, strings.Repeat("a", backlog)+"b")
		ctx, stop := context.WithTimeout(t.Context(), 10*time.Second)
		defer stop()
		_ = Run(ctx, refusing{m}, func(_ context.Context, text string) (string, error) { return text, nil })
		if len(m.answers) != 1 || len(m.aside) != backlog {
			t.Errorf("got %d answers and %d set aside, want 1 and %d", len(m.answers), len(m.aside), backlog)
		}
	})
}

func TestPanicOfTheHandlerSetsOnlyItsMessageAside(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMemory(3, "a")
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		_ = Run(ctx, m, func(_ context.Context, text string) (string, error) { // it ends with ctx
			if text == m.items[1].Message {
				panic(text)
			}
			return text, nil
		})
		if len(m.answers) != 2 || !slices.Equal(m.aside, []int64{2}) || m.acked != 3 {
			t.Errorf("got the answers %q, %v set aside and %d acknowledged, want two, [2] and 3", m.answers, m.aside, m.acked)
		}
	})
}
