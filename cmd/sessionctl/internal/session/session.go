package session

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"sync/atomic"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/account"
)

const (
	// defaultTimeout bounds what a command waits for, unless the user or the command says otherwise.
	DefaultTimeout = 15 * time.Second

	// patienceBeyond makes the deadline, and not the client's patience with a silent cluster, end a wait
	// whose length the user chose.
	patienceBeyond = time.Minute
)

var validName = regexp.MustCompile(`^[a-zA-Z0-9][a-zA-Z0-9._-]{0,63}$`)

// ValidProfile reports whether a profile may be called name: 1 to 64 letters, digits, dots, hyphens and
// underscores.
func ValidProfile(name string) bool { return validName.MatchString(name) }

// Reporter is told what a session waits for and what a person should know.
type Reporter interface {
	// Waiting says that something is under way; stop takes that back and may be called more than once.
	Waiting(what string) (stop func())
	// Warn says something that matters although nothing has failed.
	Warn(format string, args ...any)
}

// Session is one profile, and the client on it once it is open. Set the exported fields before the first
// call.
type Session struct {
	Home    string // directory of all profiles and contexts
	Profile string // name of the profile
	Program string // how the program is typed, for hints; "": sessionctl
	Cluster string // file, link or context that the user named; "": the profile's own, or the current context

	// Label is what the user calls this device; "": PROFILE@HOST, or the host's name in the default profile.
	Label   string
	Timeout time.Duration // how long the user wants to wait; 0: as long as each operation thinks right
	Logger  *slog.Logger  // nil: nothing is logged
	Report  Reporter      // must be set before the first call that waits
	OnEvent func(context.Context, *client.Client,
		client.Event) // sees every event of a connected client; may be nil
	// Fail ends the command because the profile's files fail it; nil: it is not ended
	Fail        context.CancelCauseFunc
	LongRunning bool // the command outlasts a full disk

	// Password opens the profile; "": Unlock is asked for it once, if the profile has one
	Password string
	Unlock   func(*client.Locked) (string, error)

	Client    *client.Client // the open client; nil before and after
	Forwarded bool           // Client was given, runs, and stays open: see Host
	Dir       string         // where a guest's names of files begin; "": in this process's directory

	// Yields lets a wait for the profile end once the process that has it answers others; Yielded is set then.
	Yields, Yielded bool

	SyncMode SyncMode

	stopRun  context.CancelFunc
	ran      chan error   // receives the result of client.Run
	caughtUp *atomic.Bool // set by KeepCurrent, and shared with forks
	synced   bool         // this session has fetched
	stale    error        // why fetching failed
}

// Fork returns a forwarded session for one command on the running client of s.
func (s *Session) Fork(report Reporter) *Session {
	return &Session{Home: s.Home, Profile: s.Profile, Program: s.Program, Dir: s.Dir, Report: report,
		Client: s.Client, Forwarded: true, caughtUp: s.caughtUp}
}

// Path is where a file lies that the user named.
func (s *Session) Path(name string) string {
	if s.Dir == "" || filepath.IsAbs(name) {
		return name
	}
	return filepath.Join(s.Dir, name)
}

// ProfilesDir is where all profiles lie, each in a directory of its name.
func (s *Session) ProfilesDir() string { return filepath.Join(s.Home, "profiles") }

// ProfileDir is the directory of this profile.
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

// Self is how this profile is called on the command line, for hints: "sessionctl -p alice".
func (s *Session) Self() string {
	self := cmp.Or(s.Program, "sessionctl")
	if s.Profile == "default" {
		return self
	}
	return self + " -p " + s.Profile
}

// Other is Self with a profile that is not there yet.
func (s *Session) Other() string {
	there := s.ProfileNames()
	for n := 2; ; n++ {
		if name := fmt.Sprintf("%s-%d", s.Profile, n); !slices.Contains(there, name) {
			return cmp.Or(s.Program, "sessionctl") + " -p " + name
		}
	}
}

// Deadline returns ctx bounded by what the user wants to wait, or by own if they did not say.
func (s *Session) Deadline(ctx context.Context, own time.Duration) (context.Context, context.CancelFunc) {
	if s.Timeout > 0 {
		own = s.Timeout
	}
	return context.WithTimeout(ctx, own)
}

// Config returns the client configuration of a profile that is to get an account: the cluster must be named
// somehow. Errors: those of ClusterFile.
func (s *Session) Config(ctx context.Context) (client.Config, error) {
	cfg := s.config()
	cf, err := s.ClusterFile(ctx)
	cfg.Cluster, cfg.Label = cf, s.Label
	if host, herr := os.Hostname(); cfg.Label == "" && herr == nil && s.Profile != "default" {
		if label := s.Profile + "@" + host; len(label) <= account.MaxLabel {
			cfg.Label = label
		}
	}
	return cfg, err
}

// config is the configuration of a profile that knows its cluster.
func (s *Session) config() client.Config {
	cfg := client.Config{Dir: s.ProfileDir(), Logger: s.Logger}
	if s.Timeout > 0 {
		cfg.Patience = s.Timeout + patienceBeyond
	}
	return cfg
}

// Open opens the profile for local work; nothing is sent or fetched. A cluster that the user named refreshes
// what the profile knows of its own. Commands of one profile take turns. Errors: NotFound without an account
// in the profile; those of ClusterFile and of client.Open, with what to type.
func (s *Session) Open(ctx context.Context) (*client.Client, error) {
	if s.Client != nil { // a guest's, or open already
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

// lockPoll is how often a command looks whether the one before it has left the profile.
const lockPoll = 20 * time.Millisecond

// WithLock calls open with the profile's password, and repeats it while another command has the profile, for as
// long as the user wants to wait. Errors: those of open and of Unlock; ctx's.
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
	defer s.Report.Waiting("waiting for the other command of profile " + s.Profile)()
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
	}
	if s.Client != nil {
		_ = s.Client.Close()
		s.Client = nil
	}
}
