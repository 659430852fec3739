package webui

import (
	"slices"
	"strconv"
	"strings"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/ident"
)

// status is the state of the connection and of the device.
type status struct {
	client.NetStatus
	Online, DiskFull bool
	Offline          string // why
	Notices          []string
	Hops             []hop // to the account's mailbox
}

// missingHistory begins the client's notice for a new device, which a history from another device makes obsolete.
const missingHistory = "messages from before this device was linked"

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
		p.notices = slices.DeleteFunc(p.notices, func(text string) bool { return strings.HasPrefix(text, missingHistory) })
	}
	s.Online, s.DiskFull, s.Notices = p.online, p.diskFull, slices.Clone(p.notices)
	if p.offline != nil {
		s.Offline = describe(p.offline)
	}
	return s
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
