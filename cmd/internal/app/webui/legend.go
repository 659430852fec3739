package webui

import (
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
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
	l, err := k.legend()
	if err == nil {
		k.tab.tell("legend", l)
	}
	return err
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
	now, unread, muted := k.c.Now(), map[string]int{}, map[string]bool{}
	for _, c := range all {
		if !c.MutedUntil.After(now) && !c.Hidden {
			l.Unread += c.Unread
		}
		unread[c.ID] = c.Unread
		muted[c.ID] = c.MutedUntil.After(now.AddDate(1, 0, 0)) // a shorter mute can end while the app is closed
	}
	add := func(conversation string) (tag string) {
		if conversation == "" || muted[conversation] {
			return ""
		}
		tag = k.tagOf(conversation)
		_, notGroup := ident.ParseGroupID(conversation)
		l.Chats[tag] = sessionapi.PageLegendChat{Name: k.titleOf(conversation), Unread: unread[conversation],
			Key: keys.TagKeys[conversation], Group: notGroup == nil}
		return tag
	}
	for _, m := range keys.Mailboxes {
		l.Mailboxes = append(l.Mailboxes, sessionapi.PageLegendMailbox{Scope: m.Scope, Chat: add(m.Group),
			Fetched: m.Fetched})
	}
	for conversation := range keys.TagKeys {
		add(conversation)
	}
	l.Unsent, err = k.c.Unsent(k.ctx)
	return l, err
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
