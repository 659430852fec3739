package webui

import (
	"errors"
	"slices"
	"strconv"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/reason"
)

// status is the state of the connection and of the device.
type status struct {
	client.NetStatus
	Online, DiskFull bool
	Offline          string // why
	Busy             bool   // that is the cluster's load
	Notices          []shownNotice
	Hops             []hop // to the account's mailbox
}

// shownNotice is a notice in the page's language, with the text by which it is dismissed.
type shownNotice struct{ Text, Key string }

// Status returns the state of the connection.
func (p *page) Status() status {
	s := status{NetStatus: p.c.Net()}
	for _, c := range s.Circuits {
		if c.Purpose == client.PurposeInbox {
			s.Hops = hopsOf(c)
		}
	}
	transfers, _ := p.c.Histories(p.ctx) // a failed store ends the process
	p.mu.Lock()
	defer p.mu.Unlock()
	if slices.ContainsFunc(transfers, func(t client.HistoryTransfer) bool { return !t.Outgoing }) {
		// A history from another device makes this notice obsolete.
		p.notices = slices.DeleteFunc(p.notices, func(n notice) bool { return n.is(reason.HistoryMissing) })
	}
	s.Online, s.DiskFull, s.Offline = p.online, p.diskFull, p.tab.describe(p.offline)
	s.Busy = errors.Is(p.offline, client.ErrOverloaded)
	for _, n := range p.notices {
		text := p.Explain(n.text)
		if n.why != nil {
			text = p.wording().explain(n.why)
		}
		s.Notices = append(s.Notices, shownNotice{text, n.text})
	}
	return s
}

// NetworkNotes returns the notes of the connection, each once. Offline has the cause of a failure already.
func (p *page) NetworkNotes(s status) (notes []string) {
	for _, note := range s.NoteCauses {
		var text string
		if why := fault.ReasonOf(note); why != nil {
			text = p.wording().explain(why)
		} else if s.Offline == "" {
			text = p.wording().technical(note.Error())
		}
		if text != "" && !slices.Contains(notes, text) {
			notes = append(notes, text)
		}
	}
	return notes
}

// alarm is a change of the account's devices that this device did not make.
type alarm struct {
	client.DeviceEvent
	Label string
}

// Alarm returns the oldest such change that the user has not dismissed, or nil.
func (p *page) Alarm(all client.Devices) (oldest *alarm) {
	seen, _ := strconv.ParseInt(p.Pref(prefSeen), 10, 64)
	labels := map[ident.DeviceID]string{}
	for _, d := range all.Devices {
		labels[d.ID] = d.Label
		if d.This {
			seen = max(seen, d.AddedAt.UnixMilli())
		}
	}
	for _, e := range all.Events {
		own := e.Device == p.Me.Device || e.By != nil && *e.By == p.Me.Device
		if !own && e.At.UnixMilli() > seen && (oldest == nil || e.At.Before(oldest.At)) {
			oldest = &alarm{e, labels[e.Device]}
		}
	}
	return oldest
}
