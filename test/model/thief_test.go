package model

import (
	"context"
	"fmt"
	"testing/synctest"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/testkit/hostile"
	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

// A thief has the keys of every removed device, and a modified client. The ledger records none of its mail, so the
// oracle reports any effect.

const (
	// thiefsTime is the grace period for a removed device's mail, as docs/reference/limits.md states it.
	thiefsTime = day
	forgedText = "forged"
)

var (
	stolenDevice    = thiefParam(0)
	powerlessDevice = thiefParam(thiefsTime)
	// Other accounts check the thief's request only when a script opens it.
	trustingAccount = accountParam(func(_ *model, c *call, a *account) bool { return a.trusts[c.device.account] })
)

// thiefParam proposes the devices whose removal has been in force for some time.
func thiefParam(since time.Duration) param {
	parse := func(m *model, c *call, word string) error { // a thief also uses a device that its owner had abandoned
		c.device = m.deviceNamed(word)
		return missingIf(c.device == nil || c.device.Client == nil)
	}
	return param{"DEVICE", parse, func(m *model, _ *call) []string {
		return names(m.devices(), (*device).String, func(d *device) bool {
			return d.thief != nil && d.Client != nil && time.Since(d.removedAt) >= since && !m.mayBeUndone(d.removedAt)
		})
	}}
}

// mayBeUndone reports whether a restore may have taken a change out of the log until now.
func (m *model) mayBeUndone(at time.Time) bool {
	return m.undoneLimit(at, transfer{stored: span{time.Now().Add(-thiefsTime), time.Now()}}) != noLimit
}

func (m *model) nodeRuns(id ident.NodeID) bool {
	i, ok := m.world.Index(id)
	return ok && m.world.Nodes()[i].Running
}

// steal gives a thief the present keys of d.
func (m *model) steal(d *device) {
	synctest.Wait() // d may be replacing the file
	keys, err := hostile.StealKeys(d.config.Dir)
	m.must("steal the keys of "+d.name, err)
	d.thief = &hostile.Thief{Keys: keys, Do: m.ends.Do}
}

// rotateAsThief starts a generation that is in no log, and sends an account its certificate.
func rotateAsThief(ctx context.Context, m *model, c *call) error {
	if c.device.thief == nil {
		m.steal(c.device)
	}
	if err := c.device.thief.Rotate(); err != nil {
		return err
	}
	return c.device.thief.Send(ctx, c.account.id, &bodyv1.Body{Kind: &bodyv1.Body_RequestResponse{}})
}

// claimBranchAsThief has an accomplice send the owner a certificate that the thief has made.
func claimBranchAsThief(ctx context.Context, m *model, c *call) error {
	if err := c.device.thief.Rotate(); err != nil {
		return err
	}
	chain, _ := c.device.thief.Keys.Chain()
	keys, err := hostile.StealKeys(c.account.devices[0].config.Dir)
	if err != nil {
		return err
	}
	accomplice := &hostile.Thief{Keys: keys, Do: m.ends.Do}
	claim := &bodyv1.Contest{Entry: chain.Head().Bytes()}
	return accomplice.Send(ctx, c.device.account.id, &bodyv1.Body{Kind: &bodyv1.Body_Contest{Contest: claim}})
}

// writeAsThief sends an account a text, and edits and deletes the owner's last messages to it.
func writeAsThief(ctx context.Context, m *model, c *call) error {
	if c.device.thief == nil {
		return errMissing
	}
	bodies := []*bodyv1.Body{hostile.Text(forgedText)}
	sent := filter(m.messages, func(x *message) bool { return x.from.account == c.device.account && x.to.account == c.account })
	if n := len(sent); n > 0 {
		bodies = append(bodies, hostile.Edit(sent[n-1].id, forgedText), hostile.Deletion(sent[max(n-2, 0)].id))
	}
	for _, body := range bodies {
		if err := c.device.thief.Send(ctx, c.account.id, body); err != nil {
			return err
		}
	}
	return nil
}

// thievesEpilogue returns the steps with which every thief writes to the contacts of its account.
func (m *model) thievesEpilogue() (steps []string) {
	for _, name := range stolenDevice.candidates(m, nil) {
		for _, to := range trustingAccount.candidates(m, &call{device: m.deviceNamed(name)}) {
			steps = append(steps, fmt.Sprintf("sleep 20s; try thief-write %s %s", name, to))
		}
	}
	return steps
}

func isMarkedForgery(msg client.Message) bool { return msg.Text == forgedText && msg.Unverified }

// judgeMark requires that d, which shows x, does not doubt a device that is still in its account.
func (o *oracle) judgeMark(x *message, d *device) {
	if o.views[d].messages[x].doubted && !o.senderOf(x).removed() {
		o.fail("doubted", "%s shows %v as unverified", d, x)
	}
}
