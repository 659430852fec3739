package webui

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"slices"
	"strings"
	"sync"
	"time"
	"unicode"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/refs"
	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/notify"
	"github.com/starling-swarm/starling/internal/retry"
)

// How often the app asks a node for a steward's view, and whether the account has become a steward.
const (
	stateEvery    = time.Minute
	standingEvery = time.Hour
)

// stewardship is what a steward's app last heard about the server.
type stewardship struct {
	woken chan struct{}

	mu       sync.Mutex
	opened   bool // the page Server was opened since the last round
	state    *client.ClusterState
	stateErr error
	// Orders are signed for these entries, which the user has seen. A node could answer a second request differently.
	users    []client.ClusterUser
	rows     []sessionapi.StewardUser // of users; nil until they are known
	usersErr error
}

// wake starts a round of watchServer. With the page Server open, that also lists the users.
func (s *stewardship) wake(opened bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.opened = s.opened || opened
	notify.Wake(s.woken)
}

func (a *account) isSteward() bool { return a.preference(prefSteward) != "" }

// noteSteward stores whether the account is a steward, so that the page Server is there while no node answers.
func (a *account) noteSteward(is bool) {
	if is == a.isSteward() {
		return
	}
	value := ""
	if is {
		value = "yes"
	}
	_ = a.c.SetPreference(a.ctx, prefSteward, value) // the next round tries again
	a.srv.redraw()
}

// watchServer keeps the stewardship up to date until the profile is closed.
func (a *account) watchServer() {
	for a.ctx.Err() == nil {
		delay := standingEvery
		if !a.isSteward() {
			ctx, cancel := context.WithTimeout(a.ctx, stateEvery)
			standing, err := a.c.Standing(ctx)
			cancel()
			a.noteSteward(standing.Steward)
			if errors.Is(err, fault.Unavailable) {
				delay = stateEvery
			}
		}
		if a.isSteward() {
			a.askServer()
		}
		if a.isSteward() { // otherwise a removed device would ask every minute
			delay = stateEvery
		}
		retry.Wait(a.ctx, a.steward.woken, delay)
	}
}

func (a *account) askServer() {
	s := &a.steward
	state, err := a.c.Steward().State(a.ctx)
	denied := errors.Is(err, fault.Denied)
	s.mu.Lock()
	opened := s.opened
	s.opened = opened && err != nil
	s.state, s.stateErr = &state, err
	if err != nil {
		s.state = nil
	}
	if denied {
		s.users, s.rows = nil, nil
	}
	s.mu.Unlock()
	a.noteSteward(!denied)
	if err == nil {
		_ = a.noteProblems(opened) // at worst the banner returns
	}
	a.srv.invalidate(frame)
	if err == nil && opened {
		_ = a.listUsers(a.ctx) // the page shows the error
		a.srv.invalidate(frame)
	}
}

func (a *account) listUsers(ctx context.Context) error {
	users, err := a.c.Steward().Users(ctx)
	rows := sessionapi.StewardUsersOf(users, refs.Names(ctx, a.c))
	s := &a.steward
	s.mu.Lock()
	defer s.mu.Unlock()
	s.usersErr = err
	if err == nil {
		s.users, s.rows = users, rows
	}
	return err
}

// problemKeys identifies the current problems. It ignores the numbers in their texts, which change while they last.
func (s *stewardship) problemKeys() (keys []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.state == nil {
		return nil
	}
	for _, p := range s.state.Problems {
		words := strings.FieldsFunc(p.What, func(r rune) bool { return !unicode.IsLetter(r) })
		sum := sha256.Sum256([]byte(p.Command + "\n" + strings.Join(words, " ")))
		keys = append(keys, hex.EncodeToString(sum[:6]))
	}
	return keys
}

// noteProblems forgets the problems that have ended, so that their return is news. With seen, the others are no news any more.
func (a *account) noteProblems(seen bool) error {
	before, keys := a.preference(prefProblems), a.steward.problemKeys()
	if !seen {
		keys = slices.DeleteFunc(keys, func(key string) bool { return !strings.Contains(before, key) })
	}
	if now := strings.Join(keys, " "); now != before {
		return a.c.SetPreference(a.ctx, prefProblems, now)
	}
	return nil
}

// IsSteward reports whether the account was a steward when a node last answered.
func (p *page) IsSteward() bool { return p.isSteward() }

// HasNewProblem reports whether the server has a problem that the user has not seen.
func (p *page) HasNewProblem() bool {
	isNew := func(key string) bool { return !strings.Contains(p.preference(prefProblems), key) }
	return p.Page != "server" && slices.ContainsFunc(p.steward.problemKeys(), isNew)
}

// serverState is the state of the server for its page. Both fields are nil before the first answer.
type serverState struct {
	*client.ClusterState
	Err error
}

// BackupAge returns the age of the last backup in its largest unit.
func (s serverState) BackupAge() time.Duration {
	age := time.Since(s.LastBackup)
	for _, unit := range []time.Duration{24 * time.Hour, time.Hour} {
		if age >= 2*unit {
			return age.Truncate(unit)
		}
	}
	return max(age.Truncate(time.Minute), time.Minute)
}

// ServerState returns the last answer about the server.
func (p *page) ServerState() serverState {
	p.steward.mu.Lock()
	defer p.steward.mu.Unlock()
	return serverState{p.steward.state, p.steward.stateErr}
}
