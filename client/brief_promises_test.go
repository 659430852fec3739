package client_test

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/testkit/habit"
)

// dailyPromises hold for a device after each use. Their figures are those of the documents.
var dailyPromises = []struct {
	name  string
	check func(w *briefWorld, d *briefDevice) error
}{
	{"a day's key is erased after 2 days", func(_ *briefWorld, d *briefDevice) error { return d.holdsDayKeysOf(2) }},
	{"the account has new keys each week", func(_ *briefWorld, d *briefDevice) error { return d.changesGeneration() }},
	{"a copy reads direct messages 20 days forward", func(_ *briefWorld, d *briefDevice) error {
		old, ok := d.daysAgo(20)
		if !ok {
			return nil
		}
		// The key that opened the present generation is the current one.
		if current := slotSeeds(d.now().keys)[0]; slices.ContainsFunc(slotSeeds(old.keys), func(s []byte) bool { return bytes.Equal(s, current) }) {
			return fmt.Errorf("it has had its key for generation %d since generation %d", d.now().keys.G(), old.keys.G())
		}
		return nil
	}},
	{"a copy reads documents and the backup 13 days back", func(_ *briefWorld, d *briefDevice) error {
		if old, ok := d.daysAgo(13 + 1); ok {
			if _, err := d.now().keys.OpenDocument(old.document); err == nil {
				return fmt.Errorf("in generation %d it has the data key of generation %d", d.now().keys.G(), old.keys.VaultGen())
			}
		}
		return nil
	}},
	{"a copy reads a group 24 days back", func(_ *briefWorld, d *briefDevice) error {
		for name, keys := range d.now().groups {
			// Until a day's erasure, a copy reads one more day back.
			if old, ok := d.daysAgo(24 + 2 + lagOf(name)); ok && keys.opens(old.groups[name]) {
				return describeReach(name, keys, old.groups[name])
			}
		}
		return nil
	}},
	{"a copy reads a group 8 days forward", func(_ *briefWorld, d *briefDevice) error { return d.replacesGroupKeys() }},
	{"a device in use is neither warned of nor removed", func(_ *briefWorld, d *briefDevice) error {
		if all := d.now().devices; len(all) != 2 || slices.ContainsFunc(all, isWarnedOf) {
			return fmt.Errorf("it lists %+v", all)
		}
		return nil
	}},
	{"a disappearing message leaves the profile", func(w *briefWorld, d *briefDevice) error {
		switch w.today % disappearingEvery {
		case shownOn:
			if len(remains(w.t, d.cfg.Dir)) == 0 {
				return errors.New("the message has not arrived")
			}
		case goneOn:
			if found := remains(w.t, d.cfg.Dir); len(found) > 0 {
				return fmt.Errorf("it holds %q", found)
			}
		}
		return nil
	}},
}

func (w *briefWorld) checkDay(p *briefPerson) {
	note := func(promise string, d *briefDevice, err error) {
		if err != nil {
			w.breaks(p, promise, "%s: %v", d.cfg.Label, err)
		}
	}
	for _, d := range p.devices {
		for _, promise := range dailyPromises {
			note(promise.name, d, promise.check(w, d))
		}
	}
	// The device that is used last knows of the other's backup.
	last := p.devices[len(p.devices)-1]
	if b := last.now().backup; time.Since(b.At) > 8*time.Hour+time.Duration(w.late)*day || b.Cause != "" && w.late == 0 {
		note("the backup is written every 8 hours", last, fmt.Errorf("it shows %+v", b))
	}

	d := p.besides
	if d == nil {
		return
	}
	note("a day's key is erased after 17 days beside an idle device", d, d.holdsDayKeysOf(17))
	note("the account has new keys each week beside an idle device", d, d.changesGeneration())
	note("an idle device is removed after a week's warning", d, w.removesIdleDevice(d))
}

// checkMember checks that p, as an admin, puts the new keys of a member to use. The friend's app runs.
func (w *briefWorld) checkMember(p *briefPerson) {
	held, err := copyBriefly(w.t.Context(), w.friend.Client, map[string]ident.GroupID{"own": p.groups["own"]})
	must(w.t, err)
	p.member.days = append(p.member.days, held)
	if err := p.member.replacesGroupKeys(); err != nil {
		w.breaks(p, "a member's copy reads the group 8 days forward", "%v", err)
	}
}

func (d *briefDevice) now() briefCopy { return d.days[len(d.days)-1] }

func (d *briefDevice) daysAgo(n int) (briefCopy, bool) {
	n += d.late
	if n >= len(d.days) {
		return briefCopy{}, false
	}
	return d.days[len(d.days)-1-n], true
}

func (d *briefDevice) holdsDayKeysOf(days uint32) error {
	held := d.now().keys.Retained()
	if slices.ContainsFunc(held, func(k client.DayKey) bool { return k.Day+days+uint32(d.late) < account.Day(time.Now()) }) {
		return fmt.Errorf("on the day %d it holds %v", account.Day(time.Now()), held)
	}
	return nil
}

// changesGeneration allows a day more than a week, because a device learns of a sibling's generation at its next use.
func (d *briefDevice) changesGeneration() error {
	if old, ok := d.daysAgo(8); ok && old.keys.G() == d.now().keys.G() {
		return fmt.Errorf("it is still at generation %d", old.keys.G())
	}
	return nil
}

func (d *briefDevice) replacesGroupKeys() error {
	for name, traffic := range d.now().groups {
		if old, ok := d.daysAgo(8 + 1 + lagOf(name)); ok && old.groups[name].opens(traffic) {
			return describeReach(name, old.groups[name], traffic)
		}
	}
	return nil
}

// lagOf returns after how many days a device learns of a group's new keys. The friend's app runs after all other devices.
func lagOf(group string) int {
	if group == "friend's" {
		return 1
	}
	return 0
}

func describeReach(group string, keys, traffic groupCopy) error {
	return fmt.Errorf("in generation %d of the %s group it opens generation %d", keys.State().Generation(), group,
		traffic.State().Generation())
}

func isWarnedOf(d client.Device) bool { return !d.RemovalAt.IsZero() }

// removesIdleDevice allows for the weekly generation with which the removal takes effect.
func (w *briefWorld) removesIdleDevice(d *briefDevice) error {
	all := d.now().devices
	if len(all) > 1 && w.today > account.SilentDays(w.keepDays)+8 {
		return fmt.Errorf("it still lists %+v", all)
	}
	yesterday, _ := d.daysAgo(1)
	if len(all) < len(yesterday.devices) {
		weekAgo, _ := d.daysAgo(7)
		if w.today <= w.keepDays || !slices.ContainsFunc(weekAgo.devices, isWarnedOf) {
			return fmt.Errorf("it has removed the device, and a week ago listed %+v", weekAgo.devices)
		}
	}
	return nil
}

// checkEnd checks the promises that others see. The friend's app runs.
func (w *briefWorld) checkEnd(p *briefPerson) {
	t := w.t
	// A username is renewed once a month.
	record, err := w.friend.Username(p.name).Lookup(patient(t))
	if err != nil || time.Until(record.Until) < (365-31)*day {
		w.breaks(p, "a username is renewed", "got %+v, %v", record, err)
	}

	for name, to := range map[string]client.Peer{"directly": p.id, "to the own group": p.groups["own"], "to the friend's group": p.groups["friend's"]} {
		p.browser.Take()
		w.friend.send(t, to, "are you there?")
		time.Sleep(20 * time.Second)
		if len(p.browser.Take()) == 0 {
			w.breaks(p, "push registrations are renewed", "no notification of a message %s", name)
		}
	}

	if p.use == habit.Read {
		return
	}
	arrived := w.friend.allTexts(t)
	if i := slices.IndexFunc(p.written, func(text string) bool { return !arrived[text] }); i >= 0 {
		w.breaks(p, "messages arrive", "the friend lacks %q", p.written[i])
	}
	c, _, err := client.Restore(patient(t), w.config(p.name+"-new"), p.words, client.RestoreOptions{NoWait: true})
	must(t, err)
	phone := run(t, c, client.Config{})
	must(t, phone.WaitHistories(patient(t)))
	// The last day's messages may have been written after its backup.
	restored, owed := phone.allTexts(t), p.written[:len(p.written)-(1+w.late)*len(p.devices)]
	if i := slices.IndexFunc(owed, func(text string) bool { return !restored[text] }); i >= 0 {
		w.breaks(p, "the backup has the messages", "a new phone lacks %q", owed[i])
	}
	phone.stop()
}
