package chat

import (
	"context"
	"flag"
	"fmt"
	"runtime"
	"testing"
	"time"

	tea "charm.land/bubbletea/v2"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/service"
	"github.com/starling-swarm/starling/cmd/internal/app/session"
)

var profile = flag.String("profile", "", "directory of the `PROFILE` to measure with: see docs/reference/benchmarks.md")

// reader presses keys, and waits until everything that they led to is on the screen.
type reader struct{ *Model }

func (r reader) tell(msg tea.Msg) {
	_, cmd := r.Update(msg)
	r.View()
	r.run(cmd)
}

func (r reader) run(cmd tea.Cmd) {
	if cmd == nil {
		return
	}
	switch msg := cmd().(type) {
	case nil, tea.QuitMsg:
	case tea.BatchMsg:
		for _, c := range msg {
			r.run(c)
		}
	default:
		r.tell(msg)
	}
}

// BenchmarkMessenger measures how long people wait for a frame, with a profile of theirs.
func BenchmarkMessenger(b *testing.B) {
	if *profile == "" {
		b.Skip("-profile says with which")
	}
	began := time.Now()
	c, err := client.Open(client.Config{Dir: *profile})
	if err != nil {
		b.Fatal(err)
	}
	defer c.Close()
	opened := time.Since(began)
	list, err := c.Conversations(context.Background())
	if err != nil {
		b.Fatal(err)
	}
	svc := service.New(service.Config{Session: &session.Session{Client: c}}).Interactive(service.Unattended{})
	newTester := func(width, height int) reader {
		m := New(b.Context(), svc, Options{Conversation: list[0].ID})
		m.after = func(time.Duration, tea.Msg) tea.Cmd { return nil }
		r := reader{m}
		r.tell(tea.WindowSizeMsg{Width: width, Height: height})
		r.run(m.Init())
		return r
	}
	b.Run("start", func(b *testing.B) {
		for b.Loop() {
			newTester(200, 50)
		}
		b.ReportMetric(float64(opened.Milliseconds()), "open-ms")
		runtime.GC()
		var mem runtime.MemStats
		runtime.ReadMemStats(&mem)
		b.ReportMetric(float64(mem.HeapAlloc)/1e6, "heap-MB")
	})
	for _, size := range [][2]int{{80, 24}, {200, 50}} {
		r := newTester(size[0], size[1])
		for name, keys := range map[string][]tea.Key{
			"type":   {{Code: 'a', Text: "a"}, {Code: tea.KeyBackspace}},
			"scroll": {{Code: tea.KeyPgUp}, {Code: tea.KeyPgDown}},
		} {
			b.Run(fmt.Sprintf("%s-%dx%d", name, size[0], size[1]), func(b *testing.B) {
				for i := 0; b.Loop(); i++ {
					r.tell(tea.KeyPressMsg(keys[i%2]))
				}
			})
		}
		newest := r.thread.messages[len(r.thread.messages)-1]
		b.Run(fmt.Sprintf("come-%dx%d", size[0], size[1]), func(b *testing.B) {
			for b.Loop() {
				r.tell(client.Event{Kind: client.EventMessage, Message: &newest})
			}
		})
	}
}
