package session

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/refs"
	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/clictx"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/reason"
)

// NoProfile returns the error for a profile without an account.
func (s *Session) NoProfile() error {
	e := cli.Fail("no profile "+s.Profile,
		fault.New(fault.NotFound, "open profile", "there is no account in it yet"))
	others := slices.DeleteFunc(s.ProfileNames(), func(name string) bool { return name == s.Profile })
	e.Typed, e.Flag, e.Meant = s.Profile, "profile", cli.Words(refs.Nearest(s.Profile, others)...)
	e.Try = []string{s.Self() + " init"}
	return e
}

// OpenError adds a description and hints to an error from opening the profile.
func (s *Session) OpenError(err error) error {
	if client.IsBusy(err) {
		e := &cli.Error{What: "profile " + s.Profile + " is in use", Code: "STO-101", Exit: cli.ExitBusy,
			Cause: errors.New("another command still holds it; --timeout waits longer")}
		if s.isHosted() {
			e.Cause = errors.New("this command needs it alone; stop the daemon, chat or listen that holds it")
			e.Try = []string{s.Self() + " daemon stop"}
		}
		return e
	}
	if _, serr := os.Lstat(filepath.Join(s.ProfileDir(), "key")); errors.Is(err, fault.NotFound) &&
		errors.Is(serr, fs.ErrNotExist) {
		return s.NoProfile()
	}
	if _, ok := errors.AsType[*cli.Error](err); ok {
		return err
	}
	return cli.Fail("open profile "+s.Profile, err)
}

// FinalError returns the error that a command reports, given its own error, which can be nil. Damage to the
// profile and a full disk take precedence, because they make any result unreliable.
func (s *Session) FinalError(ctx context.Context, err error) error {
	if s.Client != nil && s.Client.Damage() != nil {
		err = s.Client.Damage()
	} else if cause := context.Cause(ctx); err != nil && client.IsDiskFull(cause) {
		err = cause // it cancelled the command
	}
	var damage *client.Damage
	var file *fs.PathError
	var ours *fault.Error // excludes errors from output and from the user's files
	switch {
	case errors.Is(err, fault.ErrVersion):
		e := cli.Describe(err)
		e.Code, e.Exit, e.Try = "VER-100", cli.ExitVersion, []string{"sessionctl version"}
		return e
	case errors.Is(err, client.ErrNewAdmin):
		e := cli.Describe(err)
		e.Try = nil
		e.List = []string{`if an operator whom you trust has sent a new link, give it to "sessionctl net accept"`}
		return e
	case errors.Is(err, client.ErrNotAdmitted) && s.Client != nil:
		e := cli.Describe(err)
		e.Code, e.Exit, e.Try = "KEY-110", cli.ExitDenied, nil
		e.List = []string{`ask the operator for a new invitation, and give it to "sessionctl invite accept"`}
		if fault.HasReason(err, reason.DeviceRemoved) {
			e.List = nil
			e.Try = []string{s.Other() + " device link   # if you removed it",
				s.Self() + " device contest --words-file phrase.txt   # if somebody else used your recovery phrase"}
		}
		return e
	case errors.As(err, &damage):
		return &cli.Error{What: "profile " + s.Profile + " is damaged", Cause: damage, Code: "STO-103",
			Exit: cli.ExitFailed,
			Try: []string{s.Self() + " profile repair   # recovers what is readable and keeps the " +
				"damaged files"}}
	case errors.As(err, &ours) && client.IsDiskFull(ours):
		return &cli.Error{What: "the disk is full", Cause: errors.New("there is no space for the profile"),
			Code: "STO-104",
			Exit: cli.ExitFailed, Try: []string{"df -h " + s.ProfileDir() + "   # free some space, then " +
				"try again"}}
	case errors.Is(err, fault.Internal) && errors.As(err, &file): // a file of the profile
		return &cli.Error{What: "profile " + s.Profile + " cannot be used", Cause: file, Code: "STO-105",
			Exit: cli.ExitFailed, Try: []string{"ls -la " + s.ProfileDir() + "   # it must be yours, and writable"}}
	case errors.Is(err, fault.Denied) && s.RemovedHints() != nil:
		e := cli.Describe(err)
		if len(e.Try) == 0 {
			e.Try = s.RemovedHints()
		}
		return e
	}
	return s.explainOutage(ctx, err)
}

// NetworkError returns the error for an unreachable cluster. Its exit code is the same whether the client
// gave up or the user's timeout expired.
func NetworkError(what string, cause error, try ...string) *cli.Error {
	return &cli.Error{What: what, Cause: explainTimeout(cause), Exit: cli.ExitNetwork, Try: try}
}

var errBusy = fault.Wrap(fault.Unavailable, "", fault.ErrBusy)

// explainTimeout replaces a context's deadline error with a readable one.
func explainTimeout(cause error) error {
	if errors.Is(cause, fault.ErrBusy) {
		return errBusy
	}
	if errors.Is(cause, context.DeadlineExceeded) && !errors.Is(cause, fault.ErrVersion) {
		return fault.New(fault.Unavailable, "", "the cluster did not answer in time")
	}
	return cause
}

// WrapError names the operation in err, and adds hints for network errors and revoked devices. It returns nil
// for nil.
func (s *Session) WrapError(what string, err error) error {
	var e *cli.Error
	if err == nil || errors.As(err, &e) {
		return err
	}
	if errors.Is(err, fault.ErrBusy) || errors.Is(err, context.DeadlineExceeded) && s.Client != nil && s.Client.Net().Busy {
		return NetworkError(what, errBusy)
	}
	if errors.Is(err, context.DeadlineExceeded) && s.Client != nil && (s.ran != nil || s.Forwarded) &&
		!isOnline(s.Client) {
		return NetworkError(what, err, s.NetworkHints()...)
	}
	if !errors.Is(err, fault.Unavailable) {
		if errors.Is(err, fault.Denied) {
			return cli.Fail(what, err, s.RemovedHints()...)
		}
		return cli.Fail(what, err)
	}
	return cli.Fail(what, err, s.NetworkHints()...)
}

// RemovedHints returns hints for a device that was revoked or superseded by a copy of its profile, and nil
// for any other.
func (s *Session) RemovedHints() []string {
	if s.Client == nil {
		return nil
	}
	acc := s.Client.Account()
	me := s.Self() + " "
	switch {
	case acc.Deleted:
		return []string{me + "profile remove   # the account is deleted: remove its messages from this machine"}
	case acc.Replaced:
		return []string{me + "device contest   # if someone else restored the account: warn your contacts",
			me + "device link      # if it was you: link this device again"}
	case acc.Copied:
		return []string{me + "device link     # make this copy a separate device and keep its data",
			me + "device resume   # if the other copy is lost: continue with this one"}
	case acc.Revoked:
		return []string{me + "device link   # link this device to the account again",
			me + "restore       # the same with the recovery phrase, if no other device is left"}
	}
	return nil
}

// NetworkHints returns hints for an unreachable cluster. A profile belongs to one cluster permanently, so a
// cluster that was created again, even under the same name, does not serve it.
func (s *Session) NetworkHints() []string {
	if s.Client != nil {
		acc := s.Client.Account()
		if now, err := readCluster(s.Home, ""); err == nil && now.ID != acc.Cluster {
			return []string{
				s.Other() + " init   # the current context is not this profile's cluster " +
					acc.Cluster.String()[:8],
				"sessionctl context list",
			}
		}
	}
	if now, err := clictx.Load(s.Home); err == nil && s.Cluster == "" && now.Current == "dev" {
		return []string{
			"swarmd dev                       # context dev exists only while this runs",
			s.Other() + " init   # an account belongs to one cluster",
		}
	}
	if s.Client != nil {
		return append([]string{s.Self() + " sync pull --timeout 10m   # retries until the cluster answers"}, s.lostHints(s.Client)...)
	}
	return []string{"sessionctl wait cluster --timeout 10m   # until it answers"}
}
