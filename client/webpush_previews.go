package client

import (
	"context"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/devices"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/ident"
)

// SetPreviews sets whether the notifications of this device show the beginning of each message. While they do, it gives each
// contact keys for that, which Run sends.
func (h WebPushHandle) SetPreviews(ctx context.Context, on bool) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	return h.c.push.SetPreviews(on)
}

// A WebPushCard lets a service worker read the notes in the push messages of one mailbox. Its keys open no message, and no
// other key can be derived from them.
type WebPushCard struct {
	Keys    map[string]WebPushKeys // by conversation; empty without previews
	Writers []WebPushWriter        // the members of a group whom a notification may name
}

// WebPushKeys maps days, in Unix seconds / 86,400, to the keys of their previews.
type WebPushKeys map[uint32][]byte

// WebPushWriter is a member of a group.
type WebPushWriter struct {
	Account ident.AccountID
	Key     []byte // recognizes the member's notes
	Signing []byte // an Ed25519 public key, which verifies them
}

// Card returns the card of a mailbox in the legend.
func (h WebPushHandle) Card(ctx context.Context, m WebPushMailbox) (WebPushCard, error) {
	if err := ctx.Err(); err != nil {
		return WebPushCard{}, err
	}
	found, err := h.c.push.Card(m.peer)
	card := WebPushCard{Keys: map[string]WebPushKeys{}}
	for conversation, keys := range found.Keys {
		card.Keys[conversation] = WebPushKeys{}
		for _, k := range keys {
			card.Keys[conversation][k.Day] = k.Key[:]
		}
	}
	for _, w := range found.Writers {
		card.Writers = append(card.Writers, WebPushWriter{w.Account, w.Key[:], w.Signing[:]})
	}
	return card, err
}

func (c *Client) renewChains(context.Context) error {
	return c.push.RenewChains(func(tx *store.Tx, fx *core.Effects, id ident.AccountID) {
		// A contact can cause new chains unseen, and so watch when this device is online. The next receipt has the chain anyway.
		if c.in.MayAnswer(tx, id) {
			c.devices.ScheduleGreeting(tx, fx, id, devices.ForPreviews)
		}
	})
}
