package chat

import (
	tea "charm.land/bubbletea/v2"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/sessionctl/internal/refs"
	"github.com/starling-swarm/starling/cmd/sessionctl/internal/render"
	"github.com/starling-swarm/starling/internal/sessionapi"
)

// accountMenu is about the account, its people, devices and network.
func (m *Model) accountMenu() *menu {
	page := func(left, right string, u func() *menu) row {
		return row{left: left, right: right, choose: func() tea.Cmd { return m.show(u()) }}
	}
	return &menu{title: "Account", hint: "enter opens", fill: func(string) (out []row, err error) {
		requests, err := m.acct.Requests()
		if err != nil {
			return nil, err
		}
		devices, err := m.acct.Devices()
		if err != nil {
			return nil, err
		}
		wrote := "nobody waits for an answer"
		if n := len(requests); n > 0 {
			wrote = render.Count(n, "stranger") + " wrote"
		}
		waiting := "approve, rename, revoke"
		if n := len(devices.Pending); n > 0 {
			waiting = render.Count(n, "device") + " asks to be let in"
		}
		return []row{
			page("Requests", wrote, m.requestsMenu),
			page("Contacts", "names, safety numbers, blocking", m.contactsMenu),
			page("Devices", waiting, m.devicesMenu),
			page("Settings", "receipts, typing, bell, notifications", m.settingsMenu),
			{},
			m.begins("Add a contact", "by their link or ID", "link or ID", "contact", "add"),
			m.does("My link as a code", "for others to scan", "account", "qr"),
			m.asks("Change my name", m.acct.Account().Name, "name", "account", "rename"),
			m.begins("New group", "", "its name", "group", "create"),
			m.asks("Join a group", "by its link", "link", "group", "join"),
			{},
			m.does("Network", "the path of each circuit", "net", "path"),
			m.does("Network in figures", "", "net", "status"),
			m.does("Sync", "how far documents and devices are", "sync", "status"),
		}, nil
	}}
}

func (m *Model) requestsMenu() *menu {
	now := m.now()
	return &menu{title: "Requests", hint: "enter reads it  a accept  d decline  b decline and block",
		fill: func(string) (out []row, err error) {
			all, err := m.acct.Requests()
			for _, r := range all {
				id := r.Contact.ID.String()
				name := refs.Say(refs.ContactName(r.Contact))
				if r.Claimed {
					name = "claims to be " + name
				}
				execute := func(args ...string) func() tea.Cmd {
					return func() tea.Cmd { return m.perform(args...) }
				}
				out = append(out, row{left: name + ": " + r.Last.Text, right: when(r.Last.SentAt, now),
					choose: func() tea.Cmd { return m.open(id, 0) },
					keys: map[string]func() tea.Cmd{"a": execute("request", "accept", id),
						"d": execute("request", "decline", id), "b": execute("request", "decline", id, "--block")}})
			}
			return out, err
		}}
}

func (m *Model) contactsMenu() *menu {
	return &menu{title: "Contacts", ask: asking("name: "), hint: "enter shows what can be done",
		fill: func(typed string) (out []row, err error) {
			all, err := m.acct.Contacts()
			for _, p := range all {
				name, about := refs.ContactName(p), ""
				switch {
				case p.Contested:
					about = "contested: compare numbers"
				case p.Blocked:
					about = "blocked"
				case p.Verified:
					about = "verified"
				}
				if !matches(name, typed) {
					continue
				}
				out = append(out, row{left: name, right: about, choose: func() tea.Cmd {
					return m.show(m.contactMenu(p))
				}})
			}
			return out, err
		}}
}

func (m *Model) contactMenu(p client.Contact) *menu {
	id := p.ID.String()
	return &menu{title: refs.ContactName(p), fill: func(string) ([]row, error) {
		block := m.does("Block", "nothing comes or goes any more", "block", id)
		if p.Blocked {
			block = m.does("Unblock", "", "unblock", id)
		}
		return []row{
			{left: "Write", choose: func() tea.Cmd { return m.open(id, 0) }},
			m.asks("Call them by another name", "only you see it", "name", "contact", "nick", id),
			m.does("Safety number", "compare it in person", "contact", "verify", id),
			m.closes("Mark as verified", "you have compared the numbers", "contact", "verify", id, "--yes"),
			block,
			m.warns("Remove", "with the conversation", "Remove the contact and the conversation?", "contact",
				"remove", id),
		}, nil
	}}
}

func (m *Model) devicesMenu() *menu {
	now := m.now()
	return &menu{title: "Devices", hint: "r rename  x revoke", fill: func(string) (out []row, err error) {
		all, err := m.acct.Devices()
		if err != nil {
			return nil, err
		}
		for _, p := range all.Pending {
			out = append(out, m.asks(p.Label+" asks to be let in", "since "+render.Clock(p.AskedAt, now),
				"code on its screen", "device", "approve"))
		}
		for _, d := range all.Devices {
			about := d.Status + ", seen " + render.Day(d.LastSeen, now)
			if d.This {
				about = "this device"
			}
			id := d.ID.String()
			keys := map[string]func() tea.Cmd{
				"r": m.asks("Rename "+d.Label, "", "name", "device", "rename", id).choose}
			if !d.This && d.Status == "active" {
				keys["x"] = m.warns("Revoke "+d.Label, "",
					"Revoke "+d.Label+"? It reads nothing new from then on.", "device", "revoke", id).choose
			}
			out = append(out, row{left: d.Label, right: about, keys: keys})
		}
		return append(out, row{}, m.asks("Link a new device", "there: sessionctl device link",
			"what it shows", "device", "link")), nil
	}}
}

func (m *Model) settingsMenu() *menu {
	return &menu{title: "Settings", hint: "enter changes it", fill: func(string) (out []row, err error) {
		if m.settings == nil {
			return nil, nil
		}
		all, err := m.settings()
		for _, s := range all {
			set := func(value string) func() tea.Cmd {
				return func() tea.Cmd { return m.perform("settings", "set", s.Name, value) }
			}
			r := row{right: s.About}
			switch {
			case !s.Here && s.On, s.Value == "on":
				r.left, r.choose = s.Name+": on", set("off")
			case !s.Here, s.Value == "off" && s.Name == "bell":
				r.left, r.choose = s.Name+": off", set("on")
			default:
				r = m.asks(s.Name+": "+s.Value, s.About, s.Name, "settings", "set", s.Name)
			}
			out = append(out, r)
		}
		return out, err
	}}
}

// timers are how long messages can stay, as a menu has them.
var timers = []struct{ name, value string }{{"an hour", "1h"}, {"a day", "1d"}, {"a week", "7d"}}

// aboutMenu is what can be done with the open conversation.
func (m *Model) aboutMenu() *menu {
	v, now := m.about, m.now()
	if m.thread.id == "" {
		return m.accountMenu()
	}
	return &menu{title: titleOf(&v), hint: "enter does it", fill: func(string) (out []row, err error) {
		if v.Request && v.Type == "direct" {
			out = append(out, m.closes("Accept", "they become a contact", "request", "accept", v.ID),
				m.closes("Decline", "they are not told", "request", "decline", v.ID),
				m.closes("Decline and block", "", "request", "decline", v.ID, "--block"), row{})
		}
		if v.Type == "group" {
			more, err := m.groupRows(v.ID)
			if err != nil {
				return nil, err
			}
			out = append(out, more...)
		}
		either := func(on bool, yes, no row) row {
			if on {
				return yes
			}
			return no
		}
		out = append(out, row{left: "Send a file", right: "or paste its path", choose: func() tea.Cmd {
			return m.show(m.fileMenu(""))
		}},
			m.does("Files", "that were sent here", "attachment", "list", v.ID),
			either(v.Pinned, m.closes("Unpin", "", "conv", "pin", v.ID, "--off"),
				m.closes("Pin", "it stays on top of the list", "conv", "pin", v.ID)),
			either(v.MutedUntil.After(now), m.closes("Unmute", "", "conv", "mute", v.ID, "--off"),
				m.closes("Mute", "until you take it back", "conv", "mute", v.ID)),
			m.closes("Mark as unread", "", "conv", "mark-unread", v.ID),
			m.closes("Archive", "until something new comes", "conv", "archive", v.ID))
		for _, t := range timers {
			out = append(out, m.closes("Messages disappear after "+t.name, "for everybody here",
				"conv", "expire", v.ID, t.value))
		}
		if v.Timer.After > 0 {
			out = append(out, m.closes("Messages stay", "now they go after "+sessionapi.FormatTimer(v.Timer),
				"conv", "expire", v.ID, "off"))
		}
		return append(out,
			m.asks("Export", "a page for a browser", "directory", "conv", "export", v.ID, "--out"),
			m.warns("Clear it", "on all my devices", "Remove all messages here, on all your devices?", "conv",
				"clear", v.ID)), nil
	}}
}
