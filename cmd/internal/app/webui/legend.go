package webui

import (
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"maps"
	"slices"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
	"github.com/starling-swarm/starling/internal/ident"
)

// derive returns a key that only this profile can compute, for a use in the browser's own storage.
func (a *account) derive(purpose string) []byte {
	a.secretOnce.Do(func() {
		if a.secret = a.preference(prefSecret); a.secret == "" {
			a.secret = rand.Text()
			_ = a.c.SetPreference(a.ctx, prefSecret, a.secret) // on a full disk it lasts for this run
		}
	})
	mac := hmac.New(sha256.New, []byte(a.secret))
	mac.Write([]byte(purpose))
	return mac.Sum(nil)
}

// tagOf returns the name of a conversation for the browser's notifications, which the system may store.
func (a *account) tagOf(conversation string) string {
	return base64.RawURLEncoding.EncodeToString(a.derive("tag " + conversation)[:12])
}

func (k *call) tellLegend() error {
	if err := k.applyPreviews(); err != nil {
		return err
	}
	l, err := k.legend()
	if err == nil {
		k.tab.tell("legend", l)
	}
	return err
}

// applyPreviews gives the client the user's choice, which also depends on whether there is a password.
func (k *call) applyPreviews() error {
	return k.c.WebPush().SetPreviews(k.ctx, k.notifyDetail() == "preview")
}

// legend returns what the service worker needs while the app is closed; see web/app/sw-notify.js.
func (k *call) legend() (l sessionapi.PageLegend, err error) {
	l.Mailboxes, l.Chats = []sessionapi.PageLegendMailbox{}, map[string]sessionapi.PageLegendChat{}
	var keys client.WebPushLegend
	if k.namesInNotifications() {
		if keys, err = k.c.WebPush().Legend(k.ctx); err != nil {
			return l, err
		}
	}
	all, err := k.c.Conversations(k.ctx)
	if err != nil {
		return l, err
	}
	now, previews, byID := k.c.Now(), k.notifyDetail() == "preview", map[string]client.Conversation{}
	for _, c := range all {
		if !c.MutedUntil.After(now) && !c.Hidden {
			l.Unread += c.Unread
		}
		byID[c.ID] = c
	}
	add := func(conversation string) (tag string) {
		c := byID[conversation]
		muted := c.MutedUntil.After(now.AddDate(1, 0, 0)) // a shorter mute can end while the app is closed
		mentionsPass := c.Type == "group" && c.MuteScope == client.MuteMessages
		if conversation == "" || muted && !mentionsPass {
			return ""
		}
		tag = k.tagOf(conversation)
		_, notGroup := ident.ParseGroupID(conversation)
		l.Chats[tag] = sessionapi.PageLegendChat{Name: k.titleOf(conversation), Unread: c.Unread,
			Key: keys.TagKeys[conversation], Group: notGroup == nil, Previews: previews && c.Timer.After == 0}
		return tag
	}
	byScope := map[string]client.WebPushMailbox{}
	for _, m := range keys.Mailboxes {
		byScope[base64.StdEncoding.EncodeToString(m.Scope)] = m
		l.Mailboxes = append(l.Mailboxes, sessionapi.PageLegendMailbox{Scope: m.Scope, Chat: add(m.Group),
			Fetched: m.Fetched, Version: k.versionOf(m)})
	}
	k.mu.Lock()
	k.mailboxes = byScope
	k.mu.Unlock()
	for conversation := range keys.TagKeys {
		add(conversation)
	}
	l.Unsent, err = k.c.Unsent(k.ctx)
	return l, err
}

// versionOf returns the version of a mailbox's card, which also has the names of members. It is the same after a restart if none
// of those has changed, so that the app does not read them at each start.
func (a *account) versionOf(m client.WebPushMailbox) string {
	a.mu.Lock()
	defer a.mu.Unlock()
	changes := 0
	if group, err := ident.ParseGroupID(m.Group); err == nil {
		changes = a.renames[group]
	}
	for _, member := range m.Members {
		changes += a.renames[member]
	}
	return fmt.Sprintf("%s.%d", m.Version, changes)
}

// noteRenames counts an event that may have changed a name. a.mu is held.
func (a *account) noteRenames(e client.Event) {
	switch {
	case e.Kind == client.EventContact && e.Contact != nil:
		a.renames[*e.Contact]++
	case e.Kind == client.EventGroup && e.Group != nil:
		a.renames[*e.Group]++
	}
}

// tellCard sends the page the card of a mailbox in the last legend; see web/app/sw-notes.js.
func (k *call) tellCard() error {
	k.mu.Lock()
	m, ok := k.mailboxes[k.args.Get("scope")]
	k.mu.Unlock()
	if !ok {
		return nil
	}
	card := sessionapi.PageCard{Scope: m.Scope, Version: k.versionOf(m), Keys: map[string]map[uint32][]byte{},
		Writers: []sessionapi.PageWriter{}}
	found, err := k.c.WebPush().Card(k.ctx, m)
	if err != nil {
		return err
	}
	for conversation, keys := range found.Keys {
		card.Keys[k.tagOf(conversation)] = keys
	}
	for _, w := range found.Writers {
		name, _ := k.nameOf(k.personInNotice(m.Group, w.Account))
		card.Writers = append(card.Writers, sessionapi.PageWriter{Name: name, Key: w.Key, Signing: w.Signing})
	}
	k.tab.tell("card", card)
	return nil
}

// tagged returns the conversation with a tag, or "".
func (k *call) tagged(tag string) string {
	all, _ := k.c.Conversations(k.ctx) // a failed store ends the process
	keys, _ := k.c.WebPush().Legend(k.ctx)
	known := slices.Collect(maps.Keys(keys.TagKeys)) // a contact may have no conversation yet
	for _, c := range all {
		known = append(known, c.ID)
	}
	for _, conversation := range known {
		if k.tagOf(conversation) == tag {
			return conversation
		}
	}
	return ""
}
