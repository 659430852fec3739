package service

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/refs"
	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/username"
)

func usernameMethods() []*Method {
	name := change(document("name", itself[sessionapi.Username]))
	list := document("name.list", itself[sessionapi.Usernames])
	return []*Method{
		method("name.claim", (*Service).ClaimName, name,
			"Take a free username, or accept one that you were offered"),
		method("name.lookup", (*Service).LookUpName, document("name.lookup",
			itself[sessionapi.UsernameRecord]),
			"Show which account has a username", allow(ScopeRead, "name")),
		method("name.list", (*Service).ListNames, list, "List your usernames", allow(ScopeRead, "")),
		method("name.release", (*Service).ReleaseName, name,
			"Give up a username, so that anybody can claim it"),
		method("name.transfer", (*Service).TransferName, name, "Offer a username to another account"),
		method("name.show", (*Service).ShowName, name, "Show a username to the people you write to"),
		method("name.hide", (*Service).HideName, change(list), "Show no username to the people you write to"),
	}
}

// claimTimeout leaves a slow machine time for the proof of work.
const claimTimeout = 15 * time.Minute

// openForName validates a name before it opens the profile and starts connecting.
func (s *Service) openForName(ctx context.Context, what, name string) (*client.Client, error) {
	if _, err := username.Parse(name); err != nil {
		return nil, refs.BadUsername(what, err)
	}
	return s.sess.Online(ctx)
}

// changeName applies change to a username and returns its new state. The summary has one %s for the name.
func (s *Service) changeName(ctx context.Context, what, name, summary string, timeout time.Duration,
	change func(context.Context, *client.Client,
		client.UsernameHandle) error) (out Change[sessionapi.Username],
	err error) {
	c, err := s.openForName(ctx, what, name)
	if err != nil {
		return out, err
	}
	limited, cancel := s.sess.Deadline(ctx, timeout)
	defer cancel()
	h := c.Username(name)
	if err := change(limited, c, h); errors.Is(err, fault.NotFound) {
		return out, wrap(what, err, s.hint("name list"))
	} else if _, described := errors.AsType[*cli.Error](err); described {
		return out, err
	} else if err != nil {
		return out, s.sess.WrapError(what, err)
	}
	s.flushLater(c, what)
	all, err := ownNames(ctx, c)
	if err != nil {
		return out, err
	}
	now := sessionapi.Username{Name: h.String(), State: "released"}
	for _, u := range all.Names {
		if u.Name == now.Name {
			now = u
		}
	}
	return changed(now, summary, "@"+now.Name)
}

// ClaimName claims a username. The account's first one is shown to others unless the request hides it.
func (s *Service) ClaimName(ctx context.Context, r sessionapi.ClaimRequest) (Change[sessionapi.Username],
	error) {
	return s.changeName(ctx, "name claim", r.Name, "%s is yours", claimTimeout,
		func(ctx context.Context, c *client.Client, h client.UsernameHandle) error {
			var done, total atomic.Int64
			defer s.ui.Progress("claiming @"+h.String(), func() (int, int, string) {
				return int(done.Load()), int(total.Load()), "steps"
			})()
			if err := s.sess.WaitOnline(ctx, c); err != nil {
				return err
			}
			first := c.Account().Username == ""
			err := h.Claim(ctx, func(n, of int) {
				done.Store(int64(n))
				total.Store(int64(of))
			})
			if err != nil || r.Hidden || !first {
				return err
			}
			return h.Show(ctx)
		})
}

// ReleaseName gives up a username, or declines an offer of it.
func (s *Service) ReleaseName(ctx context.Context, r sessionapi.NameRequest) (Change[sessionapi.Username],
	error) {
	return s.changeName(ctx, "name release", r.Name, "%s is no longer yours", time.Minute,
		func(ctx context.Context, _ *client.Client, h client.UsernameHandle) error {
			defer s.ui.Waiting("releasing the name")()
			return h.Release(ctx)
		})
}

// TransferName offers a username to another account.
func (s *Service) TransferName(ctx context.Context,
	r sessionapi.TransferRequest) (Change[sessionapi.Username], error) {
	return s.changeName(ctx, "name transfer", r.Name,
		"offered %s; it is yours until they run \"sessionctl name claim %[1]s\"", time.Minute,
		func(ctx context.Context, c *client.Client, h client.UsernameHandle) error {
			defer s.ui.Waiting("offering the name")()
			to, err := s.find(c).Account(ctx, r.Peer)
			if err != nil {
				return err
			}
			return h.Transfer(ctx, to)
		})
}

// ShowName selects the username that other accounts see.
func (s *Service) ShowName(ctx context.Context, r sessionapi.NameRequest) (Change[sessionapi.Username],
	error) {
	return s.changeName(ctx, "name show", r.Name, "people see %s with your next message", time.Minute,
		func(ctx context.Context, c *client.Client, h client.UsernameHandle) error {
			if err := s.syncIfBehind(ctx, c); err != nil {
				return err
			}
			return h.Show(ctx)
		})
}

// HideName stops showing a username.
func (s *Service) HideName(ctx context.Context, _ sessionapi.NoParams) (out Change[sessionapi.Usernames],
	err error) {
	c, err := s.sess.Online(ctx)
	if err != nil {
		return out, err
	}
	if err := c.HideUsername(ctx); err != nil {
		return out, wrap("name hide", err)
	}
	s.flushLater(c, "name hide")
	all, err := ownNames(ctx, c)
	return Change[sessionapi.Usernames]{all,
		"your messages show no username; people who know one can still use it"}, err
}

// ListNames returns the account's usernames. If it has to fetch first, it also checks their records.
func (s *Service) ListNames(ctx context.Context, _ sessionapi.NoParams) (sessionapi.Usernames, error) {
	local := s.sess.IsCurrent()
	c, err := s.sess.OpenCached(ctx)
	if err != nil {
		return sessionapi.Usernames{}, err
	}
	if !local && s.sess.Fetched() {
		limited, cancel := s.deadline(ctx)
		defer cancel()
		if err := c.CheckUsernames(limited); err != nil {
			s.ui.Warn("the names were not checked: %v", err)
		}
	}
	return ownNames(ctx, c)
}

func ownNames(ctx context.Context, c *client.Client) (sessionapi.Usernames, error) {
	all, err := c.Usernames(ctx)
	out := sessionapi.Usernames{Names: []sessionapi.Username{}}
	for _, u := range all {
		out.Names = append(out.Names, sessionapi.UsernameOf(u, c.Account().ID))
	}
	return out, err
}

// LookUpName returns the current holder of a username, and pins it if the request says so.
func (s *Service) LookUpName(ctx context.Context,
	r sessionapi.LookupRequest) (out sessionapi.UsernameRecord, err error) {
	const what = "name lookup"
	c, err := s.openForName(ctx, what, r.Name)
	if err != nil {
		return out, err
	}
	ctx, cancel := s.deadline(ctx)
	defer cancel()
	defer s.ui.Waiting("looking up the name")()
	h := c.Username(r.Name)
	if r.Pin != "" {
		id, err := s.find(c).Account(ctx, r.Pin)
		if err != nil {
			return out, err
		}
		if err := h.Pin(ctx, id); err != nil {
			return out, s.sess.WrapError(what, err)
		}
		s.flushLater(c, what)
	}
	found, err := h.Lookup(ctx)
	if err != nil {
		return out, s.sess.WrapError(what, err)
	}
	out = sessionapi.UsernameRecord{Name: found.Name, AccountID: found.Account.String(),
		Until: sessionapi.Millis(found.Until)}
	if found.Name != h.String() {
		out.Asked = h.String()
		s.ui.Warn("there is no @%s; this is @%s, which looks alike", h, found.Name)
	}
	if pinned, ok := c.Username(found.Name).Pinned(); ok && pinned != found.Account {
		out.PinnedID = pinned.String()
		s.ui.Warn("@%s has changed hands; you knew it as %s. To accept the new holder: %s", found.Name,
			pinned,
			s.hint("name lookup "+found.Name+" --pin "+out.AccountID))
	}
	return out, nil
}
