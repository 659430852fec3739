package service

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/process"
	"github.com/starling-swarm/starling/cmd/internal/app/refs"
	"github.com/starling-swarm/starling/cmd/internal/app/session"
	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
	"github.com/starling-swarm/starling/cmd/internal/app/webpage"
	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/reason"
)

// UI receives warnings and progress, and answers questions.
type UI interface {
	session.Reporter
	// Say shows information that programs do not need.
	Say(format string, args ...any)
	// Progress and ProgressOfBytes poll count until stop is called.
	Progress(what string, count func() (done, total int, unit string)) (stop func())
	ProgressOfBytes(what string, count func() (done, total int64)) (stop func())
	// Confirm asks the user to type word before data is lost. It returns an error unless they do.
	Confirm(question, word string) error
	// Agree asks a yes-or-no question, and returns an error if the answer is no. Without a user to ask the answer is
	// yes, so it suits only a step that the request names, such as removing a device.
	Agree(question string) error
	// Permit is like Agree, but without a user to ask it needs an explicit yes. It precedes a step that erases data
	// for good or discloses something.
	Permit(question string) error
}

// Unattended is a UI that shows no progress and asks no questions.
type Unattended struct {
	Yes    bool              // confirm destructive operations
	OnWarn func(text string) // receives warnings; nil discards them
	// OnReason, if set, receives the warnings that have an identifier instead of OnWarn.
	OnReason func(*reason.Reason)
}

// Warn implements UI.
func (u Unattended) Warn(format string, args ...any) {
	if u.OnWarn != nil {
		u.OnWarn(fmt.Sprintf(format, args...))
	}
}

// Confirm implements UI.
func (u Unattended) Confirm(string, string) error {
	if u.Yes {
		return nil
	}
	return cli.Usage(`this cannot be undone: confirm it with "yes": true`)
}

// Agree implements UI. The call itself counts as agreement.
func (Unattended) Agree(string) error { return nil }

// Permit implements UI.
func (u Unattended) Permit(question string) error {
	if u.Yes {
		return nil
	}
	return cli.Usage(`%s Confirm it with "yes": true`, question)
}

// Say implements UI.
func (Unattended) Say(string, ...any) {}

// Waiting implements UI.
func (Unattended) Waiting(string) func() { return func() {} }

// Progress implements UI.
func (Unattended) Progress(string, func() (int, int, string)) func() { return func() {} }

// ProgressOfBytes implements UI.
func (Unattended) ProgressOfBytes(string, func() (int64, int64)) func() { return func() {} }

// warn gives a warning that the graphical client can translate.
func (s *Service) warn(why *reason.Reason, format string, args ...any) {
	if u, ok := s.ui.(Unattended); ok && u.OnReason != nil {
		u.OnReason(why)
	} else {
		s.ui.Warn(format, args...)
	}
}

// Config is the environment of a Service.
type Config struct {
	Session *session.Session // the profile; opened on first use
	UI      UI
	Process process.Process // opens files and runs the recorder and the player
	Daemon  Daemon          // nil unless a daemon holds the profile

	Stdin   io.Reader      // the file named "-"; nil if there is none
	Stdout  io.Writer      // the output named "-"; nil if there is none
	Zone    *time.Location // for times that the user types or reads; nil: time.Local
	TempDir string         // for opened attachments; "": os.TempDir
	Prompt  bool           // the user can end a recording with Enter

	// CheckZone, if set, returns an error if Zone only stands in for one that cannot be read.
	CheckZone func() error
	// Spell returns how the caller writes a parameter, for error messages; nil: as its JSON name.
	Spell func(param string) string
	// ShowPicture, if set, is offered each opened picture first, and reports whether it has shown it.
	ShowPicture func(path string) bool
	// ReadPage fetches link previews; nil: from the internet.
	ReadPage func(ctx context.Context, url string) (webpage.Page, error)
}

// A Service runs operations on one profile. It is for one goroutine, unless it comes from Interactive. Once
// the client runs, Call and Interactive can be used concurrently.
type Service struct {
	cfg  Config
	sess *session.Session
	ui   UI

	token       *sessionapi.Token // limits what is visible; nil: everything
	interactive bool
	deferred    []func(context.Context) error
}

// New returns a Service. It does not open the profile.
func New(cfg Config) *Service {
	cfg.Zone = cmp.Or(cfg.Zone, time.Local)
	return &Service{cfg: cfg, sess: cfg.Session, ui: cfg.UI}
}

// fork returns a Service on the same running client that reports to ui.
func (s *Service) fork(ui UI) *Service {
	cfg := s.cfg
	cfg.Session, cfg.UI, cfg.Stdin, cfg.Prompt, cfg.ShowPicture = s.sess.Fork(ui), ui, nil, false, nil
	cfg.Stdout, cfg.Spell = nil, nil
	cfg.Zone = process.CurrentZone(cfg.Zone)
	return New(cfg)
}

// Interactive returns a Service for a user interface on the running client. It is safe for concurrent use.
// Its operations do not sync first, and changes are sent in the background, so Finish is not needed.
func (s *Service) Interactive(ui UI) *Service {
	f := s.fork(ui)
	f.interactive, f.sess.SyncMode = true, session.SyncNever
	return f
}

// With returns a Service like s, whose files and programs are those of p and whose times are in zone.
func (s *Service) With(p process.Process, zone *time.Location) *Service {
	f := *s
	f.cfg.Process, f.cfg.Zone, f.cfg.CheckZone = p, zone, nil
	return &f
}

// Finish completes the last operation after its result was shown. For most changes it waits until the cluster
// has stored them.
func (s *Service) Finish(ctx context.Context) error {
	steps := s.deferred
	s.deferred = nil
	for _, step := range steps {
		if err := step(ctx); err != nil {
			return err
		}
	}
	return nil
}

// later adds a step for Finish.
func (s *Service) later(step func(context.Context) error) {
	if !s.interactive {
		s.deferred = append(s.deferred, step)
	}
}

// flushLater makes Finish wait until the changes are stored, and fail if they cannot be.
func (s *Service) flushLater(c *client.Client, what string) {
	s.later(func(ctx context.Context) error { return s.sess.Flush(ctx, c, what) })
}

// lingerLater makes Finish wait briefly for receipts and copies.
func (s *Service) lingerLater(c *client.Client) {
	s.later(func(ctx context.Context) error {
		s.sess.Linger(ctx, c)
		return nil
	})
}

// A Change is the result of an operation that changes one object.
type Change[T any] struct {
	Value   T      // the object after the change
	Summary string // one line for the user; it can contain names chosen by others
}

func changed[T any](value T, format string, args ...any) (Change[T], error) {
	return Change[T]{value, fmt.Sprintf(format, args...)}, nil
}

func (s *Service) find(c *client.Client) refs.Finder {
	f := refs.Finder{Client: c, Self: s.sess.Self(), Deadline: s.deadline}
	if s.token != nil {
		f.Only = s.token.Conversations
	}
	return f
}

func (s *Service) now() time.Time { return s.sess.Now().In(s.cfg.Zone) }

// timePatience bounds the wait for the cluster's time.
const timePatience = 10 * time.Second

// awaitTime lets a client that has just started learn the cluster's time, before a time is computed from now.
func (s *Service) awaitTime(ctx context.Context, c *client.Client) {
	if s.interactive {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, min(timePatience, cmp.Or(s.sess.Timeout, timePatience)))
	defer cancel()
	_ = c.WaitOnline(ctx) // offline, the client goes by the last difference that it saw
}

// hint returns a command of this profile, for an error's suggestions.
func (s *Service) hint(command string) string { return s.sess.Self() + " " + command }

// deadline applies the caller's timeout, or the default one.
func (s *Service) deadline(ctx context.Context) (context.Context, context.CancelFunc) {
	return s.sess.Deadline(ctx, session.DefaultTimeout)
}

// syncIfBehind fetches unless the client is known to be current.
func (s *Service) syncIfBehind(ctx context.Context, c *client.Client) error {
	if s.sess.IsCurrent() {
		return nil
	}
	return s.sess.Sync(ctx, c)
}

// wrap names the operation in err, unless err is nil or already describes itself.
func wrap(what string, err error, try ...string) error {
	if _, described := errors.AsType[*cli.Error](err); err == nil || described {
		return err
	}
	return cli.Fail(what, err, try...)
}

// combine returns one error for the failures among total items. If some items succeeded, it is "partly done".
func combine(failed []error, total int) error {
	switch len(failed) {
	case 0:
		return nil
	case total:
		return failed[0]
	}
	e := cli.Describe(failed[0])
	return &cli.Error{What: "partly done", Cause: errors.Join(failed...), Code: e.Code, Try: e.Try,
		Exit: cli.ExitPartly}
}
