package service

import (
	"context"
	"encoding/json"
	"net/url"
	"path/filepath"
	"slices"
	"sync"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/process"
	"github.com/starling-swarm/starling/cmd/internal/app/session"
	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/fault"
)

// Daemon controls the daemon that holds the profile.
type Daemon interface {
	Status() sessionapi.DaemonStatus
	// Stop ends the daemon once the call with the given context has been answered.
	Stop(call context.Context)
	StartHook(sessionapi.KeptHook)
	// StopHook returns when the hook has ended.
	StopHook(name string)
}

// NoDaemon returns the error of a command that needs a daemon when there is none.
func (s *Service) NoDaemon(what string) error {
	if s.sess.Forwarded {
		return cli.Fail(what, fault.New(fault.NotFound, "",
			"profile %s is held by another command, not by a daemon", s.sess.Profile))
	}
	return cli.Fail(what, fault.New(fault.NotFound, "", "no daemon is running for profile %s", s.sess.Profile),
		s.hint("daemon run"))
}

// DaemonStatus describes the running daemon.
func (s *Service) DaemonStatus(ctx context.Context, _ sessionapi.NoParams) (sessionapi.DaemonStatus, error) {
	if s.cfg.Daemon == nil {
		return sessionapi.DaemonStatus{}, s.NoDaemon("daemon status")
	}
	status := s.cfg.Daemon.Status()
	if restricted(s.token) { // it cannot list hooks or consumers, and a cause can hold the secret in a webhook's URL
		return status, nil
	}
	consumers, err := s.ListConsumers(ctx, sessionapi.NoParams{})
	for _, c := range consumers {
		status.Failing = append(status.Failing, sessionapi.ConsumerOf(c).Failing...)
	}
	return status, err
}

// StopDaemon stops the running daemon.
func (s *Service) StopDaemon(ctx context.Context,
	_ sessionapi.NoParams) (out Change[sessionapi.DaemonStopped], err error) {
	if s.cfg.Daemon == nil {
		return out, s.NoDaemon("daemon stop")
	}
	s.cfg.Daemon.Stop(ctx)
	return changed(sessionapi.DaemonStopped{Profile: s.sess.Profile}, "the daemon is stopping")
}

// hooksPreference is the preference that stores the profile's hooks.
const hooksPreference = "hooks"

// hooksMu serializes changes of hooks within the process that holds the profile.
var hooksMu sync.Mutex

// Hooks returns the profile's hooks with their secrets, for the daemon that runs them.
func (s *Service) Hooks(ctx context.Context) (all []sessionapi.KeptHook, err error) {
	c, err := s.sess.Open(ctx)
	if err != nil {
		return nil, err
	}
	text, err := c.Preference(ctx, hooksPreference)
	if err == nil && text != "" {
		err = json.Unmarshal([]byte(text), &all)
	}
	return all, wrap("read hooks", err)
}

func (s *Service) saveHooks(ctx context.Context, all []sessionapi.KeptHook) error {
	b, err := json.Marshal(all)
	if err != nil {
		return err
	}
	return s.sess.Client.SetPreference(ctx, hooksPreference, string(b))
}

// CheckHandler validates the command or the URL of a hook or a bot. Exactly one must be set.
func (s *Service) CheckHandler(command, webhook string) error {
	if (command == "") == (webhook == "") {
		e := s.usage("want either {exec} or {webhook}")
		e.Needs = []string{"--exec", "cat"}
		return e
	}
	u, err := url.Parse(webhook)
	if webhook != "" && (err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "") {
		return s.usage("{webhook} %s: want a URL that begins with https:// or http://", webhook)
	}
	return nil
}

// AddHook stores a hook, which receives events from now on, and starts it if a daemon is running.
func (s *Service) AddHook(ctx context.Context, r sessionapi.HookAddRequest) (out Change[sessionapi.Hook],
	err error) {
	hook, err := s.parseHook(r)
	if err != nil {
		return out, err
	}
	hooksMu.Lock()
	defer hooksMu.Unlock()
	all, err := s.Hooks(ctx)
	if err != nil {
		return out, err
	}
	consumers, err := s.ListConsumers(ctx, sessionapi.NoParams{})
	if slices.ContainsFunc(consumers, func(c client.ConsumerStatus) bool { return c.Name == r.Name }) {
		err = fault.New(fault.Exists, "", "a hook, a bot or another consumer is already called %s", r.Name)
	}
	if err == nil {
		err = s.saveHooks(ctx, append(all, hook))
	}
	if err == nil {
		_, err = s.sess.Client.Consumer(r.Name).Read(ctx, client.Page{Max: 1}) // creates the consumer
	}
	if err != nil {
		return out, wrap("hook add", err, s.hint("hook list"))
	}
	if s.cfg.Daemon == nil {
		s.ui.Say("hooks run only while a daemon does: %s", s.hint("daemon run"))
	} else {
		s.cfg.Daemon.StartHook(hook)
	}
	return changed(hook.Hook, "%s receives events from now on", r.Name)
}

func (s *Service) parseHook(r sessionapi.HookAddRequest) (hook sessionapi.KeptHook, err error) {
	hook = sessionapi.KeptHook{Secret: r.Secret, Hook: sessionapi.Hook{Name: r.Name, Exec: r.Exec,
		Webhook: r.Webhook, All: r.All, Answer: r.Answer, Strangers: r.Strangers, Automatic: r.Automatic}}
	switch err = s.CheckHandler(r.Exec, r.Webhook); {
	case !session.ValidProfile(r.Name):
		return hook, cli.Usage("hook add %s: want a name of 1 to 64 letters and digits", r.Name)
	case r.All && r.Answer:
		return hook, s.usage("hook add: {answer} cannot be combined with {all}")
	case err != nil:
		return hook, err
	case r.Webhook == "" || r.Secret != "":
	case r.SecretFile == "":
		return hook, s.usage("hook add: a webhook needs {secret_file} FILE")
	default:
		if hook.Secret, err = process.ReadSharedSecret(s.cfg.Process, r.SecretFile); err != nil {
			return hook, err
		}
	}
	hook.Dir, err = filepath.Abs(s.sess.Path("."))
	return hook, wrap("hook add", err)
}

// ListHooks returns the profile's hooks and how far behind each is.
func (s *Service) ListHooks(ctx context.Context, _ sessionapi.NoParams) (sessionapi.Hooks, error) {
	out := sessionapi.Hooks{Hooks: []sessionapi.Hook{}}
	all, err := s.Hooks(ctx)
	if err != nil {
		return out, err
	}
	consumers, err := s.ListConsumers(ctx, sessionapi.NoParams{})
	for _, hook := range all {
		for _, c := range consumers {
			if c.Name == hook.Name {
				hook.Behind = c.Behind
			}
		}
		out.Hooks = append(out.Hooks, hook.Hook)
	}
	return out, err
}

// RemoveHook stops and removes a hook, and discards its undelivered events.
func (s *Service) RemoveHook(ctx context.Context,
	r sessionapi.NameRequest) (out Change[sessionapi.HookRemoved],
	err error) {
	hooksMu.Lock()
	defer hooksMu.Unlock()
	all, err := s.Hooks(ctx)
	if err != nil {
		return out, err
	}
	i := slices.IndexFunc(all, func(h sessionapi.KeptHook) bool { return h.Name == r.Name })
	if i < 0 {
		return out, cli.Fail("hook rm", fault.New(fault.NotFound, "", "no hook is called %s", r.Name),
			s.hint("hook list"))
	}
	if err := s.saveHooks(ctx, slices.Delete(all, i, i+1)); err != nil {
		return out, wrap("hook rm", err)
	}
	if s.cfg.Daemon != nil {
		s.cfg.Daemon.StopHook(r.Name)
	}
	if err := s.sess.Client.Consumer(r.Name).Forget(ctx); err != nil {
		return out, wrap("hook rm", err)
	}
	return changed(sessionapi.HookRemoved(r), "%s is removed", r.Name)
}
