package client

import (
	"context"
	"crypto/rand"
	"errors"

	"github.com/starling-swarm/starling/client/internal/devices"
	"github.com/starling-swarm/starling/client/internal/profile"
	"github.com/starling-swarm/starling/devicesync/phrase"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/admission"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/private"
	"github.com/starling-swarm/starling/internal/text/naming"
)

// Create makes an account and its first device in the directory cfg.Dir, and publishes it. The recovery
// phrase is returned once and not stored. If an earlier call was interrupted after it may have used an invitation,
// Create finishes that account, so that the invitation is not lost.
//
// Errors: Exists (the directory holds a profile), Unavailable (the cluster is unreachable; nothing is left behind,
// unless the invitation could not be returned), Denied with [ErrNotAdmitted] (cfg.Invitation is missing or not valid),
// NotFound (all its group links have ended; it is returned), Invalid.
func Create(ctx context.Context, cfg Config, name string) (c *Client, words string, err error) {
	return CreateWith(ctx, cfg, CreateOptions{Name: name})
}

// CreateOptions configures CreateWith. The profile never opens without what they ask for, even after a crash.
type CreateOptions struct {
	Name        string
	KeepPhrase  bool              // as by [Client.KeepPhrase]
	Preferences map[string]string // as by [Client.SetPreference]
	// TellPseudonym answers an invitation that [AsksPseudonym], if nodes confirm that it is a steward's. The steward then knows
	// which of the cluster's users the account is, and with a node's help its IP address. Tell the user that first.
	TellPseudonym bool
}

// CreateWith is like [Create], with options.
func CreateWith(ctx context.Context, cfg Config, o CreateOptions) (c *Client, words string, err error) {
	if o.Name != "" {
		if o.Name, err = naming.Check("create account", o.Name); err != nil {
			return nil, "", err
		}
	}
	invitation, err := cfg.invitation(ctx)
	if err != nil {
		return nil, "", err
	}
	for {
		p, err := devices.ProfileForCreate(cfg.Dir, cfg.Password)
		if err != nil {
			return nil, "", err
		}
		a := &creation{cfg: cfg, options: o, profile: p, invitation: invitation}
		if words, err = a.run(ctx); err == nil {
			return a.client, words, nil
		}
		refused := errors.Is(err, fault.Denied)
		if !refused && a.holdsInvitation() {
			return nil, "", errors.Join(err, p.Close())
		}
		if wipeErr := p.Wipe(); wipeErr != nil || !refused || !a.resumed {
			return nil, "", errors.Join(err, wipeErr)
		}
		// The interrupted account is of another cluster, or has returned its invitation.
	}
}

// A creation is one attempt to create an account.
type creation struct {
	cfg        Config
	options    CreateOptions
	profile    *profile.Profile
	invitation *admission.Link // can be nil

	resumed bool    // it continues an interrupted attempt
	client  *Client // nil before the first connection
}

// run creates the account and returns its phrase. The cluster ties a used invitation to a key of the phrase, so the
// phrase is on disk from before the invitation is used until the account is complete.
func (a *creation) run(ctx context.Context) (words string, err error) {
	file := a.profile.File(profile.PhraseFile)
	entropy, err := loadPhrase(file)
	a.resumed = err == nil
	if !a.resumed {
		if entropy, err = private.Draw(rand.Reader); err != nil {
			return "", err
		}
	}
	defer entropy.Wipe()
	root := account.NewRoot(entropy)
	defer root.Wipe()
	if err := a.profile.SetStage(profile.StageNew); err != nil {
		return "", err
	}
	c, err := makeNewDevice(a.cfg, a.profile, root.ID())
	if err != nil {
		return "", err
	}
	stored := a.resumed || a.invitation.Admits() || a.options.KeepPhrase
	if stored && !a.resumed {
		b := entropy.Reveal()
		if err := file.Replace(b[:]); err != nil {
			return "", err
		}
	}
	a.client, c.invited = c, a.invitation.Admits()
	check := func(ctx context.Context) error { return c.refuseEnded(ctx, a.invitation) }
	err = c.devices.Create(ctx, root, a.options.Name, a.invitation, check, func() error { return a.complete(ctx) })
	if err == nil && stored && !a.options.KeepPhrase {
		err = file.Remove()
	}
	return phrase.Encode(entropy), err
}

// complete stores what the profile must have when it first opens.
func (a *creation) complete(ctx context.Context) error {
	for name, value := range a.options.Preferences {
		if err := a.client.SetPreference(ctx, name, value); err != nil {
			return err
		}
	}
	if a.invitation == nil {
		return nil
	}
	if a.options.TellPseudonym && a.invitation.AsksPseudonym() && a.client.hasInviter(a.invitation) {
		if err := a.client.oweDisclosure(a.invitation); err != nil {
			return err
		}
	}
	return a.client.greetInviter(a.invitation)
}

// holdsInvitation tries to return the invitation of a failed attempt, and reports whether it may still be used up.
func (a *creation) holdsInvitation() bool {
	if a.client == nil || !a.invitation.Admits() {
		return a.resumed
	}
	return !a.client.devices.ReturnInvitation()
}
