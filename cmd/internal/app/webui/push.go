package webui

import (
	"context"
	"encoding/base64"
	"errors"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/retry"
	"github.com/starling-swarm/starling/internal/stall"
)

// pushActions are those of the web app's push notifications. web/app/push.js does the browser's part.
var pushActions = map[string]func(*call) error{
	"push.state":  (*call).tellPush,
	"push.on":     all((*call).subscribe, (*call).endOffer, (*call).tellPush),
	"push.off":    all(func(k *call) error { return k.c.WebPush().Unsubscribe(k.ctx) }, (*call).endOffer, (*call).tellPush),
	"push.test":   (*call).testPush,
	"push.check":  (*call).checkPush,
	"push.fault":  (*call).notePushFault,
	"legend":      (*call).tellLegend,
	"legend.card": (*call).tellCard,
	"tapped":      (*call).showTapped,
	"unsent.key":  (*call).tellUnsentKey,
}

// pushView is the state of push notifications as the settings show it.
type pushView struct {
	On          bool
	Unavailable string
	Fault       string // reported by the page
}

// Push returns the state of this device's push notifications.
func (p *page) Push() (pushView, error) {
	state, err := p.c.WebPush().Get(p.ctx)
	return pushView{On: state.Endpoint != "", Unavailable: p.tab.describe(state.Unavailable),
		Fault: p.PushFault()}, err
}

// PushFault returns why notifications are on but do not work, or "".
func (p *page) PushFault() string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.pushFault
}

// OffersPush reports whether the user is to be asked to turn notifications on.
func (p *page) OffersPush() bool {
	if !inBrowser || p.Pref(prefOffered) != "" {
		return false
	}
	state, err := p.Push()
	return err == nil && !state.On && state.Unavailable == ""
}

func (k *call) endOffer() error { return k.c.SetPreference(k.ctx, prefOffered, "yes") }

func (k *call) notePushFault() error {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.pushFault = k.args.Get("why")
	return nil
}

// checkPush tells the page if the push service has ended its subscription.
func (k *call) checkPush() error {
	ctx, stop := context.WithTimeout(k.ctx, pushTimeout)
	defer stop()
	expired, err := k.c.WebPush().Expired(ctx)
	if expired {
		k.tab.tell("push-expired", k.args.Get("endpoint"))
	}
	return err
}

// tellPush gives the page what it needs to subscribe, and to notice that the browser's subscription has changed.
func (k *call) tellPush() error {
	state, err := k.c.WebPush().Get(k.ctx)
	if err != nil {
		return err
	}
	if k.c.CheckActive() != nil {
		state.Endpoint = ""
	}
	k.tab.tell("push", map[string]any{"key": base64.StdEncoding.EncodeToString(state.Key), "endpoint": state.Endpoint,
		"renew": state.Renew, "available": state.Unavailable == nil})
	return nil
}

func (k *call) subscribe() error {
	public, publicErr := base64.RawURLEncoding.DecodeString(k.args.Get("p256dh"))
	auth, authErr := base64.RawURLEncoding.DecodeString(k.args.Get("auth"))
	if errors.Join(publicErr, authErr) != nil {
		return fault.New(fault.Invalid, "turn notifications on", "the browser's keys are not base64url")
	}
	if err := k.acceptOfferedDetail(); err != nil {
		return err
	}
	err := k.c.WebPush().Subscribe(k.ctx, client.WebPushSubscription{Endpoint: k.args.Get("endpoint"), P256DH: public,
		Auth: auth, Origin: k.args.Get("origin")})
	if err != nil {
		return err
	}
	// The user may close the app as soon as it says that notifications are on.
	ctx, stop := context.WithTimeout(k.ctx, pushTimeout)
	defer stop()
	if k.c.Flush(ctx) != nil {
		k.toast(k.T("Notifications begin once this device has reached the servers"))
	}
	return k.applyPreviews()
}

// OfferedDetail returns the choice that is selected while the user can turn notifications on. Otherwise it is notifyDetail.
func (p *page) OfferedDetail() string {
	if inBrowser && p.Pref(prefNotify) == "" && !p.hasPassword() {
		if state, err := p.Push(); err == nil && !state.On && state.Unavailable == "" {
			return "preview"
		}
	}
	return p.notifyDetail()
}

// acceptOfferedDetail stores the preselected choice when the user turns notifications on, but not when the browser renews
// its subscription.
func (k *call) acceptOfferedDetail() error {
	state, err := k.c.WebPush().Get(k.ctx)
	switch {
	case err != nil || state.Endpoint != "" || k.preference(prefNotify) != "":
		return err
	case k.hasPassword():
		return k.c.SetPreference(k.ctx, prefNotify, "none")
	}
	return k.c.SetPreference(k.ctx, prefNotify, "auto")
}

// pushTimeout bounds a registration, a test, and the fetch after a tap on a notification.
const pushTimeout = 30 * time.Second

func (k *call) testPush() error {
	ctx, stop := context.WithTimeout(k.ctx, pushTimeout)
	defer stop()
	err := k.c.WebPush().Test(ctx)
	if failure, ok := errors.AsType[*client.WebPushError](err); ok {
		k.tab.tell("push-failed", map[string]any{"step": failure.Step, "why": k.tab.describe(failure.Cause),
			"expired": failure.Expired})
		return nil
	}
	return err
}

// showTapped opens the conversation of a notification.
func (k *call) showTapped() error {
	conversation := k.tagged(k.args.Get("chat"))
	if conversation == "" {
		return k.showUnread()
	}
	k.c.Reconnect()
	k.show(conversation)
	return nil
}

// showUnread fetches everything, and opens the newest unread conversation unless the user has opened one meanwhile.
func (k *call) showUnread() error {
	before := k.tab.showing()
	ctx, stop := stall.WithTimeout(k.ctx, pushTimeout)
	defer stop()
	k.c.Reconnect()
	// A phone that has just woken needs a moment to find its network.
	for errors.Is(k.c.SyncToHeads(ctx), fault.Unavailable) && ctx.Err() == nil {
		retry.Sleep(ctx, time.Second)
	}
	all, err := k.c.Conversations(k.ctx)
	if newest := newestUnread(all, before, k.c.Now()); newest != "" && k.tab.showing() == before {
		k.show(newest)
	}
	return err
}

// newestUnread returns the conversation that a notification was most likely about, or "". The one that is open counts
// as unread, because its messages are marked as read when they arrive.
func newestUnread(all []client.Conversation, open string, now time.Time) string {
	var newest client.Conversation
	for _, c := range all {
		unread := c.Unread > 0 || c.Status == client.GroupInvited || c.ID == open
		if unread && !c.MutedUntil.After(now) && (newest.ID == "" || c.LastAt.After(newest.LastAt)) {
			newest = c
		}
	}
	return newest.ID
}
