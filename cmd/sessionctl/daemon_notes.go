package main

import (
	"context"
	"strings"
	"sync"

	"github.com/starling-swarm/starling/client"
)

// notes are what a daemon would tell its user, whom it does not see: whoever types the next command at a
// terminal is told, as if there were no daemon.
type notes struct {
	mu    sync.Mutex
	texts []string
	added chan struct{} // has room for one
}

// maxNotes is how many wait; the oldest go first.
const maxNotes = 20

func (n *notes) add(text string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.texts = append(n.texts, text)
	n.texts = n.texts[max(len(n.texts)-maxNotes, 0):]
	select {
	case n.added <- struct{}{}:
	default:
	}
}

// drain returns those that wait, which are then told.
func (n *notes) drain() (texts []string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	texts, n.texts = n.texts, nil
	return texts
}

// stream has warn say those that wait and those that come until stop.
func (n *notes) stream(warn func(format string, args ...any)) (stop func()) {
	say := func() {
		for _, text := range n.drain() {
			warn("%s", text)
		}
	}
	ended, told := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(told)
		for {
			say()
			select {
			case <-n.added:
			case <-ended:
				say()
				return
			}
		}
	}()
	return func() {
		close(ended)
		<-told
	}
}

// noteEvents has the daemon keep what its user must be told of events, and say it on its own stderr, too.
func (a *app) noteEvents() {
	a.OnEvent = func(ctx context.Context, c *client.Client, e client.Event) {
		if text := a.alerts.Text(ctx, c, e); text != "" {
			a.daemon.notes.add(text)
			a.Warn("%s", text)
		}
	}
}

// showNotes passes the daemon's notes to a forwarded command until stop. Full-screen chat starts with the
// waiting notes, and shows later events itself.
func (d *daemonState) showNotes(forwarded *app) (stop func()) {
	if forwarded.remote == nil || forwarded.remote.Screen == nil {
		return d.notes.stream(forwarded.Warn)
	}
	forwarded.note = strings.Join(d.notes.drain(), "\n")
	return func() { d.notes.drain() }
}
