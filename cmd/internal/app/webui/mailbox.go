package webui

import (
	"sync"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/ident"
)

const (
	// crowdedPercent is the use of a group's mailbox from which its admins are offered to clear it.
	crowdedPercent = 80
	// gaugeEvery is the least time between two requests for the use of one mailbox.
	gaugeEvery = time.Minute
)

// A gauge caches the use of groups' mailboxes, so that drawing never waits for the nodes.
type gauge struct {
	mu       sync.Mutex
	readings map[ident.GroupID]*reading
}

type reading struct {
	askedAt time.Time
	percent int
}

// Crowded reports whether clearing a group's mailbox would help. The page is drawn again if the nodes know better.
func (p *page) Crowded(g *client.Group) bool {
	a, id := p.account, g.ID
	a.gauge.mu.Lock()
	defer a.gauge.mu.Unlock()
	r := a.gauge.readings[id]
	if r == nil {
		r = new(reading)
		a.gauge.readings[id] = r
	}
	if time.Since(r.askedAt) >= gaugeEvery {
		r.askedAt = time.Now()
		a.users.Go(func() { a.measureMailbox(id, r) })
	}
	return g.Full || r.percent >= crowdedPercent
}

func (a *account) measureMailbox(id ident.GroupID, r *reading) {
	percent, err := a.c.Group(id).MailboxUsage(a.ctx)
	if err != nil {
		return // it could not be cleared either
	}
	a.gauge.mu.Lock()
	changed := percent != r.percent
	r.percent = percent
	a.gauge.mu.Unlock()
	if changed {
		a.srv.redraw()
	}
}

func (k *call) clearMailbox() error {
	cleared, err := perform(k, (*svc).ClearGroupMailbox)
	if err != nil {
		return err
	}
	// A replica that lags would still report the earlier use.
	k.gauge.mu.Lock()
	defer k.gauge.mu.Unlock()
	k.gauge.readings[cleared.Value.ID] = &reading{askedAt: time.Now()}
	return nil
}
