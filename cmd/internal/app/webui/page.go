package webui

import (
	"cmp"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/refs"
	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/text/plain"
)

// page is the data of the templates, for one rendering. Its methods read local state only. A method's error
// removes the fragment that called it.
type page struct {
	*call
	*view
	Now     time.Time
	Start   start
	Me      client.Account
	Current *chat // the open conversation; nil if there is none, or the settings cover it
}

// chat is a conversation with its contact or group.
type chat struct {
	client.Conversation
	Title   string
	Avatar  avatar
	Muted   bool
	Contact *client.Contact // nil unless it is a direct conversation
	Group   *client.Group
}

// IsAdmin reports whether the account can change the group.
func (c *chat) IsAdmin() bool {
	return c.Group != nil && c.Group.Role == client.RoleAdmin && c.Group.Status == client.GroupJoined
}

// IsModerator reports whether the account can delete others' messages in a group.
func (c *chat) IsModerator() bool {
	return c.IsAdmin() || c.Group != nil && c.Group.Role == client.RoleModerator
}

// CanPin reports whether the account can pin messages.
func (c *chat) CanPin() bool { return c.Type != "group" || c.IsModerator() }

// Obstacle returns why the user cannot write, or "".
func (c *chat) Obstacle() string {
	switch p := c.Contact; {
	case c.Group != nil && c.Group.Status != client.GroupJoined:
		return string(c.Group.Status)
	case p == nil:
		return ""
	case p.Deleted:
		return "deleted"
	case p.Blocked:
		return "blocked"
	case p.Contested:
		return "contested"
	case c.Request && !p.Approved:
		return "request"
	}
	return ""
}

// CanPost reports whether the user can write new messages. Without an Obstacle, they can still react, vote and edit.
func (c *chat) CanPost() bool { return c.Obstacle() == "" && (c.Group == nil || c.Group.CanPost()) }

// Recovered reports whether the contact restored the account, and was not verified since.
func (c *chat) Recovered() bool {
	return c.Contact != nil && !c.Contact.Verified && !c.Contact.Deleted &&
		slices.ContainsFunc(c.Contact.Events, func(e client.PeerEvent) bool { return e.Kind == "recovered" })
}

func (p *page) load() {
	p.tab.cache.dropStale(&p.tab.stale, p.account)
	now := time.Now()
	if p.account != nil {
		now = p.c.Now()
	}
	p.Now = now.In(p.tab.zone.Load())
	if p.account == nil {
		p.tab.srv.mu.Lock()
		defer p.tab.srv.mu.Unlock()
		p.Start = p.tab.srv.start
		p.Start.Step = cmp.Or(p.Start.Step, "busy")
		return
	}
	p.Me, p.Start.Step = p.c.Account(), p.setupStep()
	if p.Conversation != "" && p.Page == "" {
		p.Current, _ = p.Chat(p.Conversation)
	}
	p.forgetGone()
}

// forgetGone drops the view's references to messages that were deleted or have disappeared.
func (p *page) forgetGone() {
	if p.isGone(p.Reply) || p.Current != nil && p.Current.ReadOnly {
		p.Reply = ""
	}
	if p.isGone(p.Edit) {
		p.Edit = ""
	}
	if p.isGone(p.Playing) {
		p.Playing = ""
		p.tab.command("silence", nil)
	}
	p.Selected = slices.DeleteFunc(p.Selected, func(ref string) bool {
		_, err := p.message(ref)
		return err != nil
	})
}

// isGone reports whether ref names a message that no longer has content.
func (k *call) isGone(ref string) bool {
	if ref == "" {
		return false
	}
	m, err := k.message(ref)
	return errors.Is(err, fault.NotFound) || m.Deleted
}

// state returns what the page's scripts need to know.
func (p *page) state() map[string]any {
	s := map[string]any{"screen": "main", "pane": "list", "theme": p.Pref(prefTheme),
		"spelling": p.Pref(prefSpelling) == "on", "fileLimit": p.c.FileLimit()}
	s["ringsOnlyHere"] = p.Desktop() == nil && !inBrowser
	s["helpKey"] = p.Pref(prefHelpKey) != "off"
	s["uploading"] = p.isUploading()
	s["place"], s["home"] = p.placeToken(p.view), p.placeToken(&view{})
	if p.Page != "" {
		s["pane"] = "page"
	}
	if c := p.Current; c != nil {
		s["pane"], s["peer"], s["draft"], s["type"] = "thread", c.ID, c.Draft, c.Type
		editing := p.Edit != "" && c.Obstacle() == ""
		s["canWrite"] = (c.CanPost() || editing) && !p.Me.Revoked
		s["unread"], s["marked"] = c.Unread, c.Marked
		s["reply"], s["edit"], s["panel"] = p.Reply, p.Edit, p.Panel != ""
		s["selecting"], s["found"] = len(p.Selected) > 0, p.foundState()
	}
	return s
}

func (a *account) isUploading() bool {
	outgoing := slices.ContainsFunc(a.c.FileTransfers(), func(t client.FileTransfer) bool { return t.Outgoing })
	a.mu.Lock()
	defer a.mu.Unlock()
	return outgoing && a.online
}

// Chat returns a conversation, which need not have a message yet.
func (p *page) Chat(id string) (*chat, error) {
	peer, err := ident.ParsePeer(id)
	if err != nil {
		return nil, err
	}
	v, err := p.svc.ShowConversation(p.ctx, sessionapi.PeerRequest{Peer: id})
	if err != nil {
		v = client.Conversation{ID: id, Type: "direct"}
	}
	c := &chat{}
	switch peer := peer.(type) {
	case ident.GroupID:
		g, err := p.group(peer)
		if err != nil {
			return nil, err
		}
		v.Type, v.Name, c.Group = "group", g.Name, g
	case ident.AccountID:
		if peer == p.me {
			v.Type = "self"
			break
		}
		contact, _ := p.c.Contact(peer).Get(p.ctx)
		contact.ID = peer
		v.Name, c.Contact = refs.ContactName(contact), &contact
	}
	p.describeChat(c, v)
	return c, nil
}

func (p *page) describeChat(c *chat, v client.Conversation) {
	c.Conversation, c.Title, c.Muted = v, plain.Line(v.Name), v.MutedUntil.After(p.Now)
	switch id, err := ident.ParseAccountID(v.ID); {
	case v.Type == "self":
		c.Title, c.Avatar = p.T("Note to self"), avatar{Icon: "note"}
		return
	case err == nil:
		c.Title = p.nameIn(p.ctx, "", id)
	case c.Title == "":
		c.Title = p.T("Group")
	}
	c.Avatar = p.Avatar(v.ID, c.Title)
	if v.Type == "group" {
		c.Avatar.Icon = "group"
	}
}

// Arg returns an argument of the dialog.
func (p *page) Arg(name string) string { return p.DialogArgs.Get(name) }

// Pref returns a preference of this device.
func (p *page) Pref(name string) string {
	if p.account == nil {
		return ""
	}
	return p.preference(name)
}

// HasPassword reports whether the profile has a password that the user types.
func (p *page) HasPassword() bool { return p.hasPassword() }

// Setting reports whether a setting is on.
func (p *page) Setting(name string) (bool, error) {
	s, err := p.svc.GetSetting(p.ctx, sessionapi.NameRequest{Name: name})
	return s.On, err
}

// Contacts returns the blocked accounts, or the other contacts who are not in group.
func (p *page) Contacts(blocked bool, group *client.Group) (out []person, err error) {
	all, err := p.svc.ListContacts(p.ctx, sessionapi.NoParams{})
	for _, c := range all {
		member := func(m client.GroupMember) bool { return m.Account == c.ID }
		if c.Blocked == blocked && (group == nil || !slices.ContainsFunc(group.Members, member)) {
			out = append(out, p.describeContact(c))
		}
	}
	return out, err
}

func (p *page) describeContact(c client.Contact) person {
	name := p.nameIn(p.ctx, "", c.ID)
	return person{ID: c.ID.String(), Name: name, Username: c.Username, Avatar: p.Avatar(c.ID.String(), name)}
}

// joinedGroups returns the groups of which the account is a member, including those whose chat was deleted.
func (p *page) joinedGroups() (out []client.Conversation) {
	all, _ := p.c.Groups(p.ctx) // a failed store ends the process
	for _, g := range all {
		if g.Status == client.GroupJoined {
			out = append(out, client.Conversation{ID: g.ID.String(), Type: "group", Name: g.Name, Status: g.Status,
				ReadOnly: !g.CanPost()})
		}
	}
	return out
}

// Groups returns the same for a list of people.
func (p *page) Groups() (out []person) {
	for _, v := range p.joinedGroups() {
		var c chat
		p.describeChat(&c, v)
		out = append(out, person{ID: v.ID, Name: c.Title, Avatar: c.Avatar})
	}
	return out
}

// ClusterLink returns the link with which another device finds the account's cluster.
func (p *page) ClusterLink() string { return p.Shared(p.c.ClusterLink()) }

// Devices returns the account's devices.
func (p *page) Devices() (client.Devices, error) {
	return p.svc.ListDevices(p.ctx, sessionapi.NoParams{})
}

// Usernames returns the account's usernames.
func (p *page) Usernames() ([]client.OwnUsername, error) { return p.c.Usernames(p.ctx) }

// Phrase returns the words that the profile keeps, during the setup only.
func (p *page) Phrase() ([]string, error) {
	if p.Start.Step != "phrase" {
		return nil, client.ErrDenied
	}
	words, err := p.c.KeptPhrase()
	return strings.Fields(words), err
}

// KeepsPhrase reports whether the recovery phrase is stored on this device.
func (p *page) KeepsPhrase() bool {
	_, err := p.c.KeptPhrase()
	return err == nil
}

// AskedWords returns the positions of the words that confirm the phrase.
func (p *page) AskedWords() []int { return askedWords(p.me) }

// MentionsMuted reports whether the chat has a mute that includes mentions.
func (c *chat) MentionsMuted() bool { return c.Muted && c.MuteScope == client.MuteMentionsToo }
