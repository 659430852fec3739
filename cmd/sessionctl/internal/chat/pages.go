package chat

import (
	"cmp"
	"fmt"
	"io"
	"strings"
	"time"

	tea "charm.land/bubbletea/v2"
	"github.com/charmbracelet/x/ansi"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/refs"
	"github.com/starling-swarm/starling/cmd/internal/app/render"
	"github.com/starling-swarm/starling/cmd/internal/app/service"
	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
	"github.com/starling-swarm/starling/cmd/internal/app/view"
	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/text/naming"
)

// accountMenu leads to requests, contacts, devices, settings and the network.
func (m *Model) accountMenu() *menu {
	page := func(left, right string, u func() *menu) row {
		return row{left: left, right: right, choose: func() tea.Cmd { return m.show(u()) }}
	}
	return &menu{title: "Account", hint: "enter opens", fill: func(string) (out []row, err error) {
		requests, err := m.svc.ListRequests(m.ctx, none)
		if err != nil {
			return nil, err
		}
		devices, err := m.svc.ListDevices(m.ctx, none)
		if err != nil {
			return nil, err
		}
		aboutDevices := "approve, rename, revoke"
		if n := len(devices.Pending); n > 0 {
			aboutDevices = render.Count(n, "link request")
		} else if ReviewNote(devices) != "" {
			aboutDevices = "changes to review"
		}
		return append([]row{
			page("Requests", render.Count(len(requests), "request"), m.requestsMenu),
			page("Contacts", "names, safety numbers, blocking", m.contactsMenu),
			page("Devices", aboutDevices, m.devicesMenu),
			page("Settings", "receipts, typing, bell, notifications", m.settingsMenu),
			{},
		}, m.accountRows()...), nil
	}}
}

func (m *Model) accountRows() []row {
	return []row{
		m.asks("Add a contact", "by their link or ID", "link or ID", func(id string) task {
			return opening(m.svc.AddContact, sessionapi.ContactAddRequest{ID: id},
				func(p client.Contact) ident.Peer { return p.ID })
		}),
		m.does("My link as a QR code", "for others to scan", report(m.svc.Account, none,
			func(w io.Writer, _ render.Style, acc client.Account) {
				link := cmp.Or(acc.WebLink, acc.Link)
				cli.WriteQR(w, link)
				fmt.Fprintln(w, link)
			})),
		m.asks("Change my name", m.account().Name, "name", func(name string) task {
			return change(m.svc.RenameAccount, sessionapi.NameRequest{Name: name})
		}),
		m.asks("New group", "", "group name", func(name string) task {
			return opening(m.svc.CreateGroup, sessionapi.GroupCreateRequest{Name: name},
				func(g view.Group) ident.Peer { return g.ID })
		}),
		m.asks("Join a group", "by its link", "link", m.join),
		{},
		m.does("Network paths", "the relays of each circuit", report(m.svc.NetStatus, none, view.WritePaths)),
		m.does("Network status", "", report(m.svc.NetStatus, none, view.WriteNetStatus)),
		m.does("Sync status", "documents and devices", report(m.svc.SyncStatus, none,
			func(w io.Writer, _ render.Style, s client.SyncStatus) { view.WriteSync(w, s, m.now()) })),
	}
}

// requestRows returns the rows that accept, decline, and decline and block a request. newRow is does or
// closes.
func (m *Model) requestRows(id string, newRow func(left, right string, t task) row) []row {
	return []row{
		newRow("Accept", "they become a contact", change(m.svc.AcceptRequest, sessionapi.PeerRequest{Peer: id})),
		newRow("Decline", "they are not notified",
			change(m.svc.DeclineRequest, sessionapi.DeclineRequest{Peer: id})),
		newRow("Decline and block", "",
			change(m.svc.DeclineRequest, sessionapi.DeclineRequest{Peer: id, Block: true})),
	}
}

func (m *Model) requestsMenu() *menu {
	now := m.now()
	return &menu{title: "Requests", hint: "enter opens  a accept  d decline  b decline and block",
		fill: func(string) (out []row, err error) {
			all, err := m.svc.ListRequests(m.ctx, none)
			for _, r := range all {
				id, name := r.Contact.ID.String(), refs.Say(refs.ContactName(r.Contact))
				open := func() tea.Cmd { return m.open(id, 0) }
				if r.Claimed {
					name = "claims to be " + name
					open = m.does(name, "", report(m.svc.ShowRequest, sessionapi.PeerRequest{Peer: id}, m.writeRequest)).choose
				}
				do := m.requestRows(id, m.does)
				out = append(out, row{left: name + ": " + r.Last.Text, right: when(r.Last.SentAt, now),
					choose: open,
					keys:   map[string]func() tea.Cmd{"a": do[0].choose, "d": do[1].choose, "b": do[2].choose}})
			}
			return out, err
		}}
}

func (m *Model) writeRequest(w io.Writer, st render.Style, all []client.Message) {
	view.WriteRequest(w, st, all, m.now())
}

func (m *Model) contactsMenu() *menu {
	return &menu{title: "Contacts", ask: asking("name: "), hint: "enter shows actions",
		fill: func(typed string) (out []row, err error) {
			all, err := m.svc.ListContacts(m.ctx, none)
			for _, p := range all {
				r := row{left: refs.ContactName(p), choose: func() tea.Cmd { return m.show(m.contactMenu(p)) }}
				switch {
				case p.Contested:
					r.right = "contested: compare safety numbers"
				case p.Blocked:
					r.right = "blocked"
				case p.Verified:
					r.right = "verified"
				}
				if naming.Contains(r.left, typed) {
					out = append(out, r)
				}
			}
			return out, err
		}}
}

func (m *Model) contactMenu(p client.Contact) *menu {
	id, name := p.ID.String(), refs.ContactName(p)
	peer := sessionapi.PeerRequest{Peer: id}
	return &menu{title: name, fill: func(string) ([]row, error) {
		block := m.closes("Block", "discard their messages", change(m.svc.Block, peer))
		if p.Blocked {
			block = m.closes("Unblock", "", change(m.svc.Unblock, peer))
		}
		return []row{
			{left: "Write", choose: func() tea.Cmd { return m.open(id, 0) }},
			m.asks("Set a nickname", "only you see it", "name", func(nick string) task {
				return change(m.svc.SetNick, sessionapi.ContactNickRequest{Peer: id, Name: nick})
			}),
			m.does("Safety number", "compare it in person",
				report(m.svc.VerifyContact, sessionapi.ContactVerifyRequest{Peer: id},
					func(w io.Writer, st render.Style, s service.Safety) {
						view.WriteSafety(w, st, s.Safety, name, m.now().Location())
					})),
			m.closes("Mark as verified", "you have compared the numbers",
				report(m.svc.VerifyContact, sessionapi.ContactVerifyRequest{Peer: id, Confirmed: true},
					func(w io.Writer, _ render.Style, _ service.Safety) {
						fmt.Fprintf(w, "✓ %s is verified", refs.Say(name))
					})),
			block,
			m.confirms("Remove", "with the conversation", "Remove the contact and the conversation?",
				change(m.svc.RemoveContact, peer)),
		}, nil
	}}
}

func (m *Model) devicesMenu() *menu {
	now := m.now()
	return &menu{title: "Devices", hint: "r rename  x revoke", fill: func(string) (out []row, err error) {
		all, err := m.svc.ListDevices(m.ctx, none)
		if err != nil {
			return nil, err
		}
		out = m.reviewRows(all)
		for _, p := range all.Pending {
			out = append(out, m.links(p.Label+" asks to be linked", "since "+render.Clock(p.AskedAt, now),
				"code on its screen", func(code string) task {
					return change(m.svc.ApproveDevice, sessionapi.DeviceApproveRequest{Code: code})
				}))
		}
		for _, d := range all.Devices {
			out = append(out, m.deviceRow(d, now))
		}
		return append(out, row{}, m.links("Link a new device", "run there: sessionctl device link", "invitation",
			func(text string) task {
				return change(m.svc.LinkDevice, sessionapi.DeviceLinkRequest{Invitation: text})
			})), nil
	}}
}

// links is a row that asks for a device's code, and warns before it links the device.
func (m *Model) links(left, right, prompt string, with func(typed string) task) row {
	return m.asksThen(left, right, prompt, func(typed string) func() tea.Cmd {
		return func() tea.Cmd {
			var rows []row
			for line := range strings.SplitSeq(ansi.Wordwrap(service.LinkWarning(false), m.width-4, ""), "\n") {
				rows = append(rows, row{left: line, paint: paintWarning})
			}
			rows = append(rows, row{}, row{left: "no", choose: m.back},
				row{left: "yes, link it", choose: m.closes(left, "", with(typed)).choose})
			return m.show(&menu{title: "Link this device?", wide: true, hint: "esc cancels",
				fill: func(string) ([]row, error) { return rows, nil }})
		}
	})
}

func (m *Model) deviceRow(d client.Device, now time.Time) row {
	id := d.ID.String()
	rename := m.asks("Rename "+d.Label, "", "name", func(label string) task {
		return change(m.svc.RenameDevice, sessionapi.DeviceRenameRequest{Device: id, Label: label})
	})
	r := row{left: d.Label, right: d.Status + ", seen " + render.Day(d.LastSeen, now),
		keys: map[string]func() tea.Cmd{"r": rename.choose}}
	if d.Outdated {
		r.right = "too old: upgrade it"
	}
	if !d.RemovalAt.IsZero() {
		r.right = "removed unless online by " + d.RemovalAt.In(now.Location()).Format("2 Jan")
	}
	if d.This {
		r.right = "this device"
	} else if d.Status == "active" {
		r.keys["x"] = m.confirms("Revoke "+d.Label, "", "Revoke "+d.Label+"? It cannot read new messages then.",
			change(m.svc.RevokeDevice, sessionapi.DeviceRequest{Device: id})).choose
	}
	return r
}

func (m *Model) settingsMenu() *menu {
	return &menu{title: "Settings", hint: "enter changes it", fill: func(string) (out []row, err error) {
		all, err := m.svc.ListSettings(m.ctx, none)
		for _, s := range all.Settings {
			set := func(value string) task {
				return change(m.svc.SetSetting, sessionapi.SettingRequest{Name: s.Name, Value: value})
			}
			switch label := s.Name + ": " + service.SettingText(s); {
			case !s.Here && s.On, s.Value == "on":
				out = append(out, m.does(label, s.About, set("off")))
			case !s.Here, s.Name == "bell", s.Name == "links":
				out = append(out, m.does(label, s.About, set("on")))
			default:
				out = append(out, m.asks(label, s.About, s.Name, set))
			}
		}
		return out, err
	}}
}

// timers are the choices for disappearing messages.
var timers = []struct{ name, value string }{{"an hour", "1h"}, {"a day", "1d"}, {"a week", "7d"}}

// aboutMenu lists the actions for the open conversation.
func (m *Model) aboutMenu() *menu {
	v := m.about
	if m.thread.id == "" {
		return m.accountMenu()
	}
	return &menu{title: titleOf(&v), hint: "enter selects", fill: func(string) (out []row, err error) {
		switch {
		case v.Request && v.Type == "direct":
			out = append(m.requestRows(v.ID, m.closes), row{})
		case v.Type == "group":
			if out, err = m.groupRows(v.ID); err != nil {
				return nil, err
			}
		}
		return append(out, m.conversationRows(v)...), nil
	}}
}

func (m *Model) conversationRows(v client.Conversation) []row {
	on, muted := sessionapi.ConvSwitchRequest{Peer: v.ID}, v.MutedUntil.After(m.now())
	pin := m.closes("Pin", "keep it at the top of the list",
		change(m.svc.PinConversation, sessionapi.ConvSwitchRequest{Peer: v.ID, Off: v.Pinned}))
	if v.Pinned {
		pin.left, pin.right = "Unpin", ""
	}
	mute := m.closes("Mute", "until you unmute it",
		change(m.svc.Mute, sessionapi.ConvMuteRequest{Peer: v.ID, Off: muted}))
	if muted {
		mute.left, mute.right = "Unmute", ""
	}
	out := []row{
		{left: "Send a file", right: "or paste its path", choose: func() tea.Cmd { return m.show(m.fileMenu("")) }},
		m.does("Files", "in this conversation",
			report(m.svc.ListAttachments, sessionapi.AttachmentListRequest{Peer: v.ID},
				func(w io.Writer, _ render.Style, all []client.Message) { view.WriteAttachmentTable(w, all, m.now()) })),
		pin, mute,
		m.closes("Mark as unread", "", change(m.svc.MarkUnread, on)),
		m.closes("Archive", "until the next message", change(m.svc.Archive, on)),
	}
	expire := func(timer string) task {
		return change(m.svc.SetTimer, sessionapi.ConvExpireRequest{Peer: v.ID, Timer: timer})
	}
	for _, t := range timers {
		out = append(out, m.closes("Messages disappear after "+t.name, "for everyone", expire(t.value)))
	}
	if v.Timer.After > 0 {
		out = append(out, m.closes("Keep messages", "the timer is "+sessionapi.FormatTimer(v.Timer), expire("off")))
	}
	return append(out,
		m.asks("Export", "as a web page", "directory", func(dir string) task {
			return change(m.svc.Export, sessionapi.ConvExportRequest{Peer: v.ID, Out: dir})
		}),
		m.confirms("Clear", "on all my devices", "Delete all messages here, on all your devices?",
			change(m.svc.Clear, sessionapi.PeerRequest{Peer: v.ID})))
}
