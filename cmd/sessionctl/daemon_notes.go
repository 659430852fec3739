package main

import (
	"context"
	"slices"
	"strings"
	"sync"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/render"
)

// notes holds the daemon's alerts until the user runs a command at a terminal.
type notes struct {
	mu    sync.Mutex
	texts []string
	added chan struct{} // capacity 1
}

// maxNotes limits the queue; the oldest notes are dropped.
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

// drain removes and returns the queued notes.
func (n *notes) drain() (texts []string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	texts, n.texts = n.texts, nil
	return texts
}

// stream passes queued and new notes to warn until stop is called.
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

// noteEvents makes the daemon queue alerts, and also print them on its own stderr.
func (a *app) noteEvents() {
	a.OnEvent = func(ctx context.Context, c *client.Client, e client.Event) {
		text := a.alerts.Text(ctx, c, e)
		if text == "" {
			return
		}
		a.daemon.notes.add(text)
		// A log is outside the protection of a password.
		if mayNameOthers(e) && !render.IsTerminal(a.Err) && c.CheckPassword("") != nil {
			text = "there is a notice, which the next command at a terminal shows: " + a.Self() + " daemon status"
		}
		a.Warn("%s", text)
	}
}

// mayNameOthers reports whether the alert for an event can have the name or ID of a contact or a group.
func mayNameOthers(e client.Event) bool {
	return !slices.Contains([]client.EventKind{client.EventDisk, client.EventMailbox, client.EventDevice, client.EventLink}, e.Kind)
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
