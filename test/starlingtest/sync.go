package starlingtest

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/lab/rig"
)

// syncTimeouts limits Sync, in units of Config.Timeout.
const syncTimeouts = 10

// Sync has all running devices send and fetch until nothing changes any more, and then checks that:
//
//   - the devices of each account agree on their [client.SharedState];
//   - the members of each group agree on its name, members and roles;
//   - each device has the messages that other accounts have sent to it or its groups, with their edits, deletions, reactions
//     and votes. It may lack those that it has deleted or blocked, that have expired, or that precede its joining of the group or
//     the recovery of its account. A running device may also lack the changes of a message older than [client.Client.KeepDays].
//
// Otherwise it fails with a list of the differences.
//
// Without arguments it checks the devices that are running and have not been removed from their accounts. Otherwise it
// checks the given ones, whatever their state. One that is off, or cut off from most nodes, fails if it is behind any
// other device in these respects, or has something left to send.
func (c *Cluster) Sync(devices ...*Device) {
	c.t.Helper()
	checked := func() []*Device {
		if len(devices) > 0 {
			return devices
		}
		return slices.DeleteFunc(slices.Clone(c.devices), func(d *Device) bool { return !d.rigged.Running() || d.isRemoved() })
	}
	goal := rig.Goal{
		Compared: func() []*rig.Device { return rigsOf(withSiblings(checked())) },
		Check:    func(ctx context.Context) error { return c.check(ctx, checked()) },
	}
	online := slices.DeleteFunc(slices.Clone(c.devices), func(d *Device) bool { return !d.isOnline() })
	c.must(c.within(syncTimeouts*c.cfg.Timeout, func(ctx context.Context) error {
		return rig.Converge(ctx, c.cfg.Timeout, rigsOf(online), goal)
	}))
	c.syncs++
	for _, d := range online {
		d.syncedBy = c.syncs
	}
}

func rigsOf(devices []*Device) (rigs []*rig.Device) {
	for _, d := range devices {
		rigs = append(rigs, d.rigged)
	}
	return rigs
}

// withSiblings adds the devices that show whether one that is not online is behind its account.
func withSiblings(devices []*Device) []*Device {
	all := slices.Clone(devices)
	for _, d := range devices {
		if d.isOnline() {
			continue
		}
		for _, sibling := range d.account.devices {
			// A sibling that has been off since before the last Sync of d has sent nothing new.
			stale := !sibling.rigged.Running() && sibling.stoppedAfter < d.syncedBy
			if !stale && !sibling.isRemoved() && !slices.Contains(all, sibling) {
				all = append(all, sibling)
			}
		}
	}
	return all
}

func (d *Device) isRemoved() bool { return d.CheckActive() != nil }

// isOnline reports whether d can send and fetch.
func (d *Device) isOnline() bool {
	if !d.rigged.Running() || d.isRemoved() {
		return false
	}
	network := d.cluster.network
	return network == nil || !network.isCutOff(d.host)
}

// A view is the state of a device in one round of Sync.
type view struct {
	*Device
	online   bool
	messages []client.Message
	byRef    map[client.Ref]*client.Message
	groups   map[string]client.Group // by conversation
}

func (d *Device) view(ctx context.Context) (*view, error) {
	v := &view{Device: d, online: d.isOnline(), byRef: map[client.Ref]*client.Message{}, groups: map[string]client.Group{}}
	if err := d.record.read(ctx, d.Client); err != nil {
		return nil, err
	}
	groups, err := d.Groups(ctx)
	if err != nil {
		return nil, err
	}
	for _, g := range groups {
		v.groups[g.ID.String()] = g
	}
	v.messages, err = d.Messages(ctx, client.Filter{})
	for i, m := range v.messages {
		v.byRef[m.Ref()] = &v.messages[i]
	}
	return v, err
}

// String returns the label of the device, with the reason if it cannot catch up.
func (v *view) String() string {
	switch {
	case v.online:
		return v.rigged.String()
	case v.isRemoved():
		return v.rigged.String() + " (removed from the account)"
	case v.rigged.Running():
		return v.rigged.String() + " (cut off)"
	}
	return v.rigged.String() + " (off)"
}

// maxListed is the number of problems that are listed for each device.
const maxListed = 10

// check compares the checked devices with those of the other accounts.
func (c *Cluster) check(ctx context.Context, checked []*Device) error {
	var views []*view
	for _, d := range slices.Concat(checked, c.devices) {
		seen := slices.ContainsFunc(views, func(v *view) bool { return v.Device == d })
		ignored := d.isRemoved() && !slices.Contains(checked, d)
		if seen || ignored {
			continue
		}
		v, err := d.view(ctx)
		if err != nil {
			return fmt.Errorf("read the state of %s: %w", d.rigged, err)
		}
		views = append(views, v)
	}
	var errs []error
	for _, v := range views {
		if !slices.Contains(checked, v.Device) {
			continue
		}
		problems, err := v.unsent(ctx)
		if err != nil {
			return fmt.Errorf("read the state of %s: %w", v, err)
		}
		problems = slices.Concat(problems, v.groupProblems(views), v.messageProblems(views))
		if more := len(problems) - maxListed; more > 0 {
			problems = append(problems[:maxListed], fmt.Sprintf("and %d more", more))
		}
		if len(problems) > 0 {
			errs = append(errs, fmt.Errorf("%s is behind:\n  %s", v, strings.Join(problems, "\n  ")))
		}
	}
	return errors.Join(errs...)
}

// unsent lists the changes that wait for the device to be online.
func (v *view) unsent(ctx context.Context) (problems []string, err error) {
	if v.online {
		return nil, nil // Converge waits for them
	}
	for _, m := range v.messages {
		if m.State == client.StateQueued && !m.QueuedElsewhere {
			problems = append(problems, fmt.Sprintf("has not sent %q", m.Text))
		}
	}
	status, err := v.SyncStatus(ctx)
	if status.Outgoing > 0 && len(problems) == 0 {
		problems = append(problems, "has not sent a change of a message")
	}
	for _, g := range v.groups {
		for _, p := range g.Pending {
			ofAnother := p.Kind == "request" || p.Kind == "return"
			if !ofAnother && !p.Held {
				problems = append(problems, fmt.Sprintf("has not sent the change %q of the group %q", p.Kind, g.Name))
			}
		}
	}
	for _, doc := range status.Documents {
		if doc.Pending > 0 {
			problems = append(problems, fmt.Sprintf("has not sent its changes of the document %q", doc.Name))
		}
	}
	return problems, err
}

// nameOf returns the name that the test gave an account, or else its ID.
func (c *Cluster) nameOf(id client.AccountID) string {
	for _, d := range c.devices {
		if d.account.id == id {
			return d.account.name
		}
	}
	return id.String()
}
