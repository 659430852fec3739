package service

import (
	"context"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/refs"
	"github.com/starling-swarm/starling/cmd/internal/app/view"
)

// warnInText gives a warning that the graphical client has shown in a dialog of its own.
func (s *Service) warnInText(format string, args ...any) {
	if u, ok := s.ui.(Unattended); !ok || u.OnReason == nil {
		s.ui.Warn(format, args...)
	}
}

// PhraseUnconfirmed is the preference with which the app marks an account that it has created, until the user has confirmed the phrase.
const PhraseUnconfirmed = "ui-unsaved"

// PhraseIsSaved reports whether the user is taken to have a copy of the recovery phrase.
func PhraseIsSaved(ctx context.Context, c *client.Client) bool {
	all, err := c.Devices(ctx)
	if err != nil || all.PhraseUnsaved {
		return false
	}
	// The documents say nothing while the app's setup lasts.
	unconfirmed, err := c.Preference(ctx, PhraseUnconfirmed)
	return err == nil && (unconfirmed == "" || all.PhraseKeeper() != nil)
}

// warnOfUnsavedPhrase asks the user to save the recovery phrase, if a device has its only copy.
func (s *Service) warnOfUnsavedPhrase(ctx context.Context, c *client.Client) {
	if all, err := c.Devices(ctx); err == nil && all.PhraseUnsaved && all.PhraseKeeper() != nil {
		s.warnInText("%s", view.UnsavedPhrase(all))
	}
}

// warnOfKeptPhrase warns before the removal of a device that stores the recovery phrase.
func (s *Service) warnOfKeptPhrase(ctx context.Context, c *client.Client, d client.Device) {
	if !d.KeepsPhrase {
		return
	}
	s.warnOfUnsavedPhrase(ctx, c)
	s.warnInText("a thief of %s would have the recovery phrase, and could take over the account after any removal. Without the "+
		"phrase (--lost), a removed device can also write in your name for 24 hours, and the cluster still admits it", refs.Say(d.Label))
}
