package session

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/admission"
	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/contain"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/text/pasted"
)

const (
	// DefaultTimeout limits a command's waits unless the user or the command sets another limit.
	DefaultTimeout = 15 * time.Second

	// patienceBeyond extends the client's own timeout, so that a timeout set by the user expires first.
	patienceBeyond = time.Minute
)

var validName = regexp.MustCompile(`^[a-zA-Z0-9][a-zA-Z0-9._-]{0,63}$`)

// ValidProfile reports whether name is a valid profile name: 1 to 64 letters, digits, dots, hyphens and
// underscores.
func ValidProfile(name string) bool { return validName.MatchString(name) }

// A Reporter receives progress and warnings.
type Reporter interface {
	// Waiting shows an activity until stop is called. stop can be called more than once.
	Waiting(what string) (stop func())
	// Warn reports a problem that is not an error.
	Warn(format string, args ...any)
}

// A Session is a profile and, once that is open, its client. Set the exported fields before the first call.
type Session struct {
	Home    string              // directory of all profiles and contexts
	Profile string              // name of the profile
	Program string              // how the program is typed, for hints; "": sessionctl
	Cluster string              // file, link or context that the user named; "": the profile's own, or the current context
	Proxy   string              // URL or "off" that the user gave; "": the profile's own, or that of Getenv
	Getenv  func(string) string // nil: the environment names no proxy

	// Origin is client.Config.Origin.
	Origin string
	// Dial is client.Config.Dial.
	Dial func(ctx context.Context, addr string) (net.Conn, error)

	// ManualRinging is client.Config.ManualRinging.
	ManualRinging bool

	// Label names this device; "": PROFILE@HOST, or the host name for the default profile.
	Label   string
	Timeout time.Duration // set by the user; 0: each operation's default
	Logger  *slog.Logger  // nil: nothing is logged
	Report  Reporter      // must be set before the first call that waits
	OnEvent func(context.Context, *client.Client,
		client.Event) // receives every event of the running client; can be nil
	// OnFailure gets the lines of Failures; nil: they are warnings of Report.
	OnFailure func(text string)
	// BeforeRun, if set, delays the client's network and background work until it returns.
	BeforeRun func(context.Context)
	// Fail, if set, cancels the command when the client stops or the disk is full.
	Fail        context.CancelCauseFunc
	LongRunning bool // a full disk does not cancel the command, and Timeout applies to each wait

	// Password opens the profile. If it is empty and the profile needs one, Unlock is called once.
	Password string
	Unlock   func(*client.Locked) (string, error)

	Client    *client.Client // the open client; nil before and after
	Forwarded bool           // another session owns and runs Client: see Fork
	Dir       string         // base of relative paths; "": the working directory

	// Yields makes a wait for the lock end as soon as its holder serves the socket. Yielded is then set.
	Yields, Yielded bool

	SyncMode SyncMode
	focus    focus

	// diskFull ends, with the cause, when the client that Start has started finds the disk full.
	diskFull         context.Context
	survivesFullDisk atomic.Bool
	isFull           *atomic.Bool // the running client's last write failed for that cause; shared with forks

	stopRun  context.CancelFunc
	ran      chan error   // receives the result of client.Run
	caughtUp *atomic.Bool // set by KeepCurrent, and shared with forks
	synced   bool         // this session has fetched
	stale    error        // why fetching failed
	waited   stopwatch    // time spent under a Deadline

	foundOutage   atomic.Bool // by the last check of Unreachable
	passedCluster atomic.Bool // see passClusterToHolder

	failuresOnce sync.Once
	failures     *contain.Log
}

// Failures returns the log for failures that affect only one message or request.
func (s *Session) Failures() *contain.Log {
	s.failuresOnce.Do(func() { s.failures = contain.NewLog(s.reportFailure) })
	return s.failures
}

func (s *Session) reportFailure(text string) {
	if s.OnFailure != nil {
		s.OnFailure(text)
	} else {
		s.Report.Warn("%s", text)
	}
}

// Fork returns a forwarded session for one command on the running client of s.
func (s *Session) Fork(report Reporter) *Session {
	return &Session{Home: s.Home, Profile: s.Profile, Program: s.Program, Dir: s.Dir, Report: report,
		Client: s.Client, Forwarded: true, caughtUp: s.caughtUp, isFull: s.isFull}
}

// Path resolves a path that the user typed.
func (s *Session) Path(name string) string {
	if s.Dir == "" || filepath.IsAbs(name) {
		return name
	}
	return filepath.Join(s.Dir, name)
}

// ProfilesDir returns the directory that contains all profiles.
func (s *Session) ProfilesDir() string { return filepath.Join(s.Home, "profiles") }

// ProfileDir returns the directory of this profile.
func (s *Session) ProfileDir() string { return filepath.Join(s.ProfilesDir(), s.Profile) }

// ProfileNames returns the profiles of this home, sorted.
func (s *Session) ProfileNames() []string {
	entries, err := os.ReadDir(s.ProfilesDir())
	if err != nil {
		return nil
	}
	var names []string
	for _, e := range entries {
		if e.IsDir() && ValidProfile(e.Name()) {
			names = append(names, e.Name())
		}
	}
	return names
}

// ProfileVariable is the environment variable that selects the profile of a command which names none.
const ProfileVariable = "SESSIONCTL_PROFILE"

// Self returns the command prefix for hints, such as "sessionctl -p alice".
func (s *Session) Self() string {
	self := cmp.Or(s.Program, "sessionctl")
	otherIsSelected := s.Getenv != nil && cmp.Or(s.Getenv(ProfileVariable), "default") != "default"
	if s.Profile == "default" && !otherIsSelected {
		return self
	}
	return self + " -p " + s.Profile
}

// Other is like Self, but names an unused profile.
func (s *Session) Other() string {
	there := s.ProfileNames()
	for n := 2; ; n++ {
		if name := fmt.Sprintf("%s-%d", s.Profile, n); !slices.Contains(there, name) {
			return cmp.Or(s.Program, "sessionctl") + " -p " + name
		}
	}
}

// Config returns the client configuration for creating an account, which requires a cluster. Errors: those of
// ClusterFile.
func (s *Session) Config(ctx context.Context) (client.Config, error) { return s.ConfigFor(ctx, "") }

// ConfigFor is Config for what a user has pasted: a cluster link or an invitation, which is not used up yet.
// "" means the cluster that the user named, or that of the current context. Errors: those of ClusterFile;
// one with exit code 4 for a malformed link.
func (s *Session) ConfigFor(ctx context.Context, text string) (cfg client.Config, err error) {
	cfg = s.config()
	if text != "" {
		cfg, err = s.followPasted(ctx, cfg, text)
	} else {
		cfg.Cluster, err = s.ClusterFile(ctx)
		if admission.IsLink(s.Cluster) {
			cfg.Invitation = s.Cluster
		}
	}
	cfg.Label = s.label()
	return cfg, err
}

// ConfigIn is Config for a cluster whose file is known.
func (s *Session) ConfigIn(cluster *client.ClusterFile) client.Config {
	cfg := s.config()
	cfg.Cluster, cfg.Label = cluster, s.label()
	return cfg
}

// label returns the name of a new device, or "" for the client's default.
func (s *Session) label() string {
	host, err := os.Hostname()
	label := s.Profile + "@" + host
	if s.Label != "" || err != nil || s.Profile == "default" || len(label) > account.MaxLabel {
		return s.Label
	}
	return label
}

func (s *Session) followPasted(ctx context.Context, cfg client.Config, text string) (client.Config, error) {
	link, err := pasted.Link(text)
	if client.IsClusterLink(link) {
		cfg, err = s.withLink(ctx, cfg, link)
	} else if err == nil {
		err = fault.New(fault.Invalid, "", "it does not begin with starling:invite/ or starling:cluster/")
	}
	switch {
	case errors.As(err, new(*cli.Error)): // about the profile, not the link
		return cfg, err
	case errors.Is(err, fault.Invalid) && !errors.Is(err, fault.ErrVersion):
		return cfg, &cli.Error{What: "read invitation", Cause: err, Code: "KEY-110", Exit: cli.ExitDenied,
			List: []string{"copy the whole link, or ask for it again"}}
	case err != nil:
		return cfg, &cli.Error{What: "the link's cluster does not answer", Cause: explainTimeout(err),
			Code: "NET-100", Exit: cli.ExitNetwork,
			List: []string{"check your connection, or ask the operator to run \"swarmd check\""}}
	}
	return cfg, nil
}

// config returns the client configuration of an existing profile.
func (s *Session) config() client.Config {
	cfg := client.Config{Dir: s.ProfileDir(), Logger: s.Logger, Proxy: s.Proxy, Getenv: s.Getenv, Dial: s.Dial,
		Origin: s.Origin, OnFailure: s.reportFailure, ManualRinging: s.ManualRinging}
	if s.Timeout > 0 {
		cfg.Patience = s.Timeout + patienceBeyond
	}
	return cfg
}

// Open locks and opens the profile without connecting. If the user named a cluster, it updates the profile's
// copy of the cluster file. Errors, with hints: NotFound if the profile has no account; those of ClusterFile
// and client.Open.
func (s *Session) Open(ctx context.Context) (*client.Client, error) {
	if s.Client != nil { // forwarded, or already open
		if err := s.passClusterToHolder(ctx); err != nil {
			return nil, err
		}
		return s.Client, nil
	}
	if _, err := os.Stat(s.ProfileDir()); errors.Is(err, os.ErrNotExist) {
		return nil, s.NoProfile()
	}
	cfg := s.config()
	if s.Cluster != "" {
		cf, err := s.ClusterFile(ctx)
		if err != nil {
			return nil, err
		}
		cfg.Cluster = cf
	}
	err := s.WithLock(ctx, func(password string) (err error) {
		cfg.Password = password
		s.Client, err = client.Open(cfg)
		return err
	})
	if err != nil {
		s.Client = nil
		return nil, s.OpenError(err)
	}
	return s.Client, nil
}

// lockPoll is how often a command retries the profile's lock.
const lockPoll = 20 * time.Millisecond

// WithLock calls open with the profile's password, and retries until the timeout while another command holds
// the profile. Errors: those of open and Unlock; ctx's.
func (s *Session) WithLock(ctx context.Context, open func(password string) error) error {
	err := s.retryWhileBusy(ctx, func() error { return open(s.Password) })
	var locked *client.Locked
	if !errors.As(err, &locked) || locked.Wrong || s.Unlock == nil {
		return err
	}
	if s.Password, err = s.Unlock(locked); err != nil {
		return err
	}
	return s.retryWhileBusy(ctx, func() error { return open(s.Password) })
}

func (s *Session) retryWhileBusy(ctx context.Context, open func() error) error {
	err := open()
	if !client.IsBusy(err) {
		return err
	}
	limited, cancel := s.Deadline(ctx, DefaultTimeout)
	defer cancel()
	defer s.Report.Waiting("waiting for another command to release profile " + s.Profile)()
	poll := time.NewTicker(lockPoll)
	defer poll.Stop()
	for client.IsBusy(err) {
		select {
		case <-poll.C:
			// A process that serves the socket does not release the profile soon.
			if (s.Yields || s.Timeout == 0) && s.isHosted() {
				s.Yielded = s.Yields
				return err
			}
			err = open()
		case <-limited.Done():
			if ctx.Err() != nil {
				return ctx.Err()
			}
			return err
		}
	}
	return err
}

// Close disconnects and closes the profile, if one is open.
func (s *Session) Close() {
	s.WarnIfStale()
	if s.Forwarded {
		return
	}
	if s.stopRun != nil {
		s.stopRun()
		<-s.ran
		s.stopRun, s.synced = nil, false
		s.focus = focus{}
	}
	if s.Client != nil {
		_ = s.Client.Close()
		s.Client = nil
	}
}
