package service

import (
	"context"
	"errors"
	"strings"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/refs"
	"github.com/starling-swarm/starling/cmd/internal/app/render"
	"github.com/starling-swarm/starling/cmd/internal/app/session"
	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
	"github.com/starling-swarm/starling/cmd/internal/app/view"
	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/reason"
)

// DeviceChange is the result of changing a device.
type DeviceChange = Change[client.Device]

func deviceChanged(verb string, d client.Device) (DeviceChange, error) {
	return changed(d, "%s %s  %s", verb, d.Label, d.ID)
}

// ListDevices returns the account's devices, open link requests and past device events.
func (s *Service) ListDevices(ctx context.Context, _ sessionapi.NoParams) (client.Devices, error) {
	c, err := s.sess.OpenCached(ctx)
	if err != nil {
		return client.Devices{}, err
	}
	return c.Devices(ctx)
}

// LocalDevices is ListDevices for a command that has just changed the devices. It does no network I/O.
func (s *Service) LocalDevices(ctx context.Context) (client.Devices, error) {
	return s.sess.Client.Devices(ctx)
}

// LinkWarning is shown to a user before ApproveDevice or LinkDevice, who may have been sent the code by someone else.
func LinkWarning(noHistory bool) string {
	gets := "full access to your account, and your messages and files"
	if noHistory {
		gets = "full access to your account"
	}
	return "The new device gets " + gets + ". Link only a device of your own, never one whose code someone has sent you."
}

// ApproveDevice links the device that shows the given code. Finish transfers the history to it.
func (s *Service) ApproveDevice(ctx context.Context,
	r sessionapi.DeviceApproveRequest) (DeviceChange, error) {
	return s.addDevice(ctx, "device approve", r.NoHistory, r.HistoryFiles,
		func(ctx context.Context, c *client.Client) (client.Device, error) {
			d, err := c.ApproveDevice(ctx, refs.PlainCode(r.Code))
			if errors.Is(err, fault.NotFound) {
				err = cli.Fail("device approve", fault.New(fault.NotFound, "",
					"no device is waiting with the code %s", render.Printable(r.Code)).
					Because(reason.NoWaitingDevice), s.hint("device list"))
			}
			return d, err
		})
}

// LinkDevice links the device that shows the given invitation. Finish transfers the history to it.
func (s *Service) LinkDevice(ctx context.Context, r sessionapi.DeviceLinkRequest) (DeviceChange, error) {
	if r.Invitation == "" {
		return DeviceChange{}, cli.Usage("device link: missing INVITATION")
	}
	return s.addDevice(ctx, "device link", r.NoHistory, r.HistoryFiles,
		func(ctx context.Context, c *client.Client) (client.Device, error) {
			return c.LinkDevice(ctx, r.Invitation)
		})
}

func (s *Service) addDevice(ctx context.Context, what string, noHistory bool, files sessionapi.HistoryFiles,
	link func(context.Context, *client.Client) (client.Device, error)) (DeviceChange, error) {
	c, err := s.sess.Online(ctx) // link syncs first
	if err != nil {
		return DeviceChange{}, err
	}
	if err := s.configureHistory(c, noHistory, files); err != nil {
		return DeviceChange{}, err
	}
	s.warnOfUnsavedPhrase(ctx, c)
	if err := s.agreeAfterRestore(ctx, c); err != nil {
		return DeviceChange{}, err
	}
	ctx, cancel := s.deadline(ctx)
	defer cancel()
	defer s.ui.Waiting("linking")()
	d, err := link(ctx, c)
	if err != nil {
		return DeviceChange{}, s.sess.WrapError(what, err)
	}
	s.later(func(ctx context.Context) error {
		s.reportHistoryUpload(ctx, c, d)
		return nil
	})
	s.lingerLater(c)
	return deviceChanged("linked", d)
}

func (s *Service) findDevice(ctx context.Context, name string) (*client.Client, client.Device, error) {
	c, err := s.sess.OpenSynced(ctx)
	if err != nil {
		return nil, client.Device{}, err
	}
	d, err := s.find(c).Device(ctx, name)
	return c, d, err
}

// RenameDevice changes a device's label.
func (s *Service) RenameDevice(ctx context.Context, r sessionapi.DeviceRenameRequest) (DeviceChange, error) {
	c, d, err := s.findDevice(ctx, r.Device)
	if err != nil {
		return DeviceChange{}, err
	}
	if err := s.agreeAfterRestore(ctx, c); err != nil {
		return DeviceChange{}, err
	}
	ctx, cancel := s.deadline(ctx)
	defer cancel()
	defer s.ui.Waiting("renaming")()
	if d, err = c.Device(d.ID).Rename(ctx, keepBrowserMark(d.Label, r.Label)); err != nil {
		return DeviceChange{}, s.sess.WrapError("device rename", err)
	}
	s.lingerLater(c)
	return deviceChanged("renamed", d)
}

// RevokeDevice removes another device from the account, if the user agrees.
func (s *Service) RevokeDevice(ctx context.Context, r sessionapi.DeviceRequest) (DeviceChange, error) {
	c, d, err := s.findDevice(ctx, r.Device)
	if err != nil {
		return DeviceChange{}, err
	}
	label := render.Printable(d.Label)
	if d.This {
		return DeviceChange{}, cli.Usage("device revoke: %s is this device; revoke it from another one", label)
	}
	if _, err := s.warnAfterRestore(ctx, c); err != nil {
		return DeviceChange{}, err
	}
	s.warnOfKeptPhrase(ctx, c, d)
	if err := s.ui.Agree("Remove " + label + " from the account?"); err != nil {
		return DeviceChange{}, err
	}
	ctx, cancel := s.deadline(ctx)
	defer cancel()
	defer s.ui.Waiting("removing the device")()
	if err := c.Device(d.ID).Revoke(ctx); err != nil {
		return DeviceChange{}, s.sess.WrapError("device revoke", err)
	}
	d.Status = "revoked"
	s.warnOfExposedGroups(ctx, c)
	s.lingerLater(c)
	return deviceChanged("removed", d)
}

// followWait is how long a revocation waits for the groups' new keys. An admin who is online needs about a second.
const followWait = 3 * time.Second

// warnOfExposedGroups names the groups that a removed device can still read.
func (s *Service) warnOfExposedGroups(ctx context.Context, c *client.Client) {
	all, err := c.Groups(context.WithoutCancel(ctx))
	if err != nil {
		s.warn(reason.Of(reason.GroupsExposed),
			"the removed device may still read your groups: %v", err)
	}
	ctx, cancel := context.WithTimeout(ctx, followWait)
	defer cancel()
	// Without keys, this device cannot ask for new ones: the admins change them when they admit it again.
	followed := func(g client.Group) bool { return !g.Exposed && g.Status != client.GroupReturning }
	var names []string
	for _, g := range all {
		if followed(g) {
			continue
		}
		_, _ = c.Group(g.ID).Wait(ctx, followed) // Get tells the outcome, also once ctx has ended
		if now, err := c.Group(g.ID).Get(context.WithoutCancel(ctx)); err != nil || !followed(now) {
			names = append(names, refs.SayGroup(g))
		}
	}
	if len(names) > 0 {
		s.warn(reason.Of(reason.GroupsExposed),
			"the removed device can still read %s: a group gets new keys when one of its admins is online",
			strings.Join(names, ", "))
	}
}

// RevokeLostDevice removes a device with the authority of the recovery phrase. It also works on a device that
// was revoked itself. It is not in the method table, because phrases are not accepted as parameters.
func (s *Service) RevokeLostDevice(ctx context.Context, r sessionapi.DeviceRequest,
	phrase string) (DeviceChange, error) {
	c, err := s.sess.Online(ctx)
	if err != nil {
		return DeviceChange{}, err
	}
	if err := c.AdmitByPhrase(phrase); err != nil {
		return DeviceChange{}, s.sess.WrapError("device revoke", err)
	}
	ctx, cancel := s.sess.Deadline(ctx, 2*session.DefaultTimeout)
	defer cancel()
	if err := c.SyncToHeads(ctx); err != nil && !errors.Is(err, fault.Denied) {
		return DeviceChange{}, s.sess.WrapError("device revoke", err)
	}
	d, err := s.find(c).Device(ctx, r.Device)
	// An excluded device does not know the intruder's, and removes all others anyway. If that was interrupted, the named
	// device is gone, and only the phrase finishes the recovery.
	unknown := err != nil && (c.Account().Revoked || c.RecoveryUnfinished())
	if err != nil && !unknown {
		return DeviceChange{}, err
	}
	s.warnOfKeptPhrase(ctx, c, d)
	defer s.ui.Waiting("removing the device")()
	if err := c.Device(d.ID).Expel(ctx, phrase); err != nil {
		return DeviceChange{}, s.sess.WrapError("device revoke", err)
	}
	d.Status = "revoked"
	s.warnOfExposedGroups(ctx, c)
	s.lingerLater(c)
	backup, err := c.Backup().Get(context.WithoutCancel(ctx))
	if err != nil {
		return DeviceChange{}, err
	}
	removed := d.Label + "  " + d.ID.String()
	if unknown {
		removed = "all other devices"
	}
	return changed(d, "removed %s; contacts see that the account was restored; the backup is %s", removed,
		view.BackupState(backup))
}

// DismissLeftovers clears the list of the changes that removed devices made, or says whether they were an intruder's.
func (s *Service) DismissLeftovers(ctx context.Context, r sessionapi.DeviceReviewRequest) (out Change[client.Devices], err error) {
	if r.Intruder && r.OnlyMe {
		return out, s.usage("device reviewed: want either {intruder} or {only_me}")
	}
	open, answers := s.sess.Open, r.Intruder || r.OnlyMe
	if answers {
		open = s.sess.OpenSynced // another device may have changed a setting or canceled a held message
	}
	c, err := open(ctx)
	if err != nil {
		return out, err
	}
	var summary string
	switch {
	case r.Intruder:
		summary, err = "undid the changes of settings, scheduled messages and verifications", c.AnswerLeftovers(ctx, true)
	case r.OnlyMe:
		summary, err = "kept your changes; held messages are sent when they are due", c.AnswerLeftovers(ctx, false)
	default:
		summary, err = "cleared the list of changes", c.DismissLeftovers(ctx)
	}
	if err != nil {
		return out, err
	}
	if answers {
		s.flushLater(c, "device reviewed")
	}
	all, err := c.Devices(ctx)
	return Change[client.Devices]{all, summary}, err
}

// ContestWithPhrase is Contest on a device that the cluster no longer admits. Like RevokeLostDevice, it is not in
// the method table.
func (s *Service) ContestWithPhrase(ctx context.Context, phrase string) (out sessionapi.DeviceContest, err error) {
	c, err := s.sess.Open(ctx)
	if err != nil {
		return out, err
	}
	if err := c.AdmitByPhrase(phrase); err != nil {
		return out, s.sess.WrapError("device contest", err)
	}
	return s.Contest(ctx, sessionapi.NoParams{})
}

// Contest tells the cluster and recent contacts that someone else has restored the account.
func (s *Service) Contest(ctx context.Context,
	_ sessionapi.NoParams) (out sessionapi.DeviceContest, err error) {
	c, err := s.sess.Online(ctx)
	if err != nil {
		return out, err
	}
	if err := s.ui.Agree("Tell your contacts that someone else has taken over this account?"); err != nil {
		return out, err
	}
	ctx, cancel := s.sess.Deadline(ctx, time.Minute)
	defer cancel()
	defer s.ui.Waiting("notifying contacts")()
	r, err := c.Contest(ctx)
	if errors.Is(err, client.ErrNotAdmitted) {
		return out, &cli.Error{What: "device contest", Cause: err, Code: "KEY-110", Exit: cli.ExitDenied,
			Try: []string{s.hint("device contest --words-file phrase.txt   # the recovery phrase admits this device")}}
	}
	if errors.Is(err, fault.NotFound) {
		return out, cli.Fail("device contest",
			fault.New(fault.NotFound, "", "nobody has restored this account without this device"))
	}
	return sessionapi.DeviceContest{Recorded: r.Recorded, Told: r.Told, Failed: r.Failed},
		s.sess.WrapError("device contest", err)
}

// ResumeDevice makes this copy of the profile the device.
func (s *Service) ResumeDevice(ctx context.Context, _ sessionapi.NoParams) (client.Account, error) {
	c, err := s.sess.Open(ctx)
	if err != nil {
		return client.Account{}, err
	}
	if err := c.Resume(); err != nil {
		return client.Account{}, err
	}
	s.sess.Start(ctx, c)
	ctx, cancel := s.deadline(ctx)
	defer cancel()
	defer s.ui.Waiting("taking over the device")()
	if err := c.WaitAlone(ctx); err != nil {
		return client.Account{}, s.sess.WrapError("device resume", err)
	}
	return c.Account(), nil
}
