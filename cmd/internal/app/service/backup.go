package service

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/refs"
	"github.com/starling-swarm/starling/cmd/internal/app/render"
	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
	"github.com/starling-swarm/starling/cmd/internal/app/view"
	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/reason"
)

// BackupWarning is shown before the user turns the backup on.
const BackupWarning = "Whoever has your recovery phrase can then read all your messages and files."

func backupMethods() []*Method {
	doc := document("backup", sessionapi.BackupOf)
	return []*Method{
		method("backup.on", (*Service).BackupOn, change(doc), "Keep your messages and files on the cluster, encrypted"),
		method("backup.off", (*Service).BackupOff, change(doc), "Turn the backup off and erase it"),
		method("backup.now", (*Service).BackupNow, change(doc), "Bring the backup up to date"),
		method("backup.status", (*Service).BackupStatus, doc, "Show the backup's age and size", allow(ScopeRead, "")),
	}
}

// BackupOn turns the history backup on, if the user agrees, and writes it unless the client keeps running.
func (s *Service) BackupOn(ctx context.Context, _ sessionapi.NoParams) (out Change[client.Backup], err error) {
	c, err := s.sess.Online(ctx)
	if err != nil {
		return out, err
	}
	s.ui.Say("%s", BackupWarning)
	if err := s.ui.Agree("Turn the backup on?"); err != nil {
		return out, err
	}
	if err := s.turnBackup(ctx, "backup on", c.Backup().TurnOn); err != nil {
		return out, err
	}
	if out.Value, err = c.Backup().Get(ctx); err != nil || s.interactive || !out.Value.Held {
		return Change[client.Backup]{out.Value, "the backup is on"}, err
	}
	out, err = s.backUp(ctx, c, "backup on")
	out.Summary = "the backup is on: " + out.Summary
	return out, err
}

// BackupOff turns the history backup off and erases it, if the user agrees.
func (s *Service) BackupOff(ctx context.Context, _ sessionapi.NoParams) (out Change[client.Backup], err error) {
	c, err := s.sess.Online(ctx)
	if err != nil {
		return out, err
	}
	if err := s.ui.Permit("Erase the backup? Your devices keep the messages that they have."); err != nil {
		return out, err
	}
	if err := s.turnBackup(ctx, "backup off", c.Backup().TurnOff); err != nil {
		return out, err
	}
	b, err := c.Backup().Get(ctx)
	return Change[client.Backup]{b, "the backup is off, and erased"}, err
}

// ContinueBackup opens the history backup with the recovery phrase, so that this device restores and writes it. Like
// DeleteAccount, it is not in the method table.
func (s *Service) ContinueBackup(ctx context.Context, phrase string) (out Change[client.Backup], err error) {
	if err := CheckPhrase(phrase); err != nil {
		return out, err
	}
	c, err := s.sess.Online(ctx)
	if err != nil {
		return out, err
	}
	open := func(ctx context.Context) error { return c.Backup().Continue(ctx, phrase) }
	if err := s.turnBackup(ctx, "backup continue", open); err != nil {
		return out, err
	}
	b, err := c.Backup().Get(ctx)
	return Change[client.Backup]{b, "this device continues the backup of " + render.Minute(b.RestoredFrom, s.cfg.Zone)}, err
}

func (s *Service) turnBackup(ctx context.Context, what string, turn func(context.Context) error) error {
	ctx, cancel := s.sess.Deadline(ctx, time.Minute)
	defer cancel()
	defer s.ui.Waiting("changing the backup")()
	if err := turn(ctx); err != nil {
		return s.backupError(what, err)
	}
	s.lingerLater(s.sess.Client)
	return nil
}

func (s *Service) backupError(what string, err error) error {
	if fault.HasReason(err, reason.BackupAbandoned) {
		return cli.Fail(what, err, s.hint("backup continue"), s.hint("backup off"))
	}
	return s.sess.WrapError(what, err)
}

// BackupNow brings the history backup up to date.
func (s *Service) BackupNow(ctx context.Context, _ sessionapi.NoParams) (out Change[client.Backup], err error) {
	c, err := s.sess.Online(ctx)
	if err != nil {
		return out, err
	}
	out, err = s.backUp(ctx, c, "backup now")
	out.Summary = "backed up " + out.Summary
	s.lingerLater(c)
	return out, err
}

// backUp runs a round of the backup. The summary has its contents.
func (s *Service) backUp(ctx context.Context, c *client.Client, what string) (out Change[client.Backup], err error) {
	limited, cancel := s.historyDeadline(ctx, c)
	defer cancel()
	stop := s.ui.Waiting("backing up")
	err = c.Backup().Now(limited)
	stop()
	switch {
	case errors.Is(err, fault.NotFound):
		return out, cli.Fail(what, err, s.hint("backup on"))
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, context.Canceled):
		return out, cli.Fail(what+": not complete yet", err, s.hint("backup now   # continues"))
	case err != nil:
		return out, s.backupError(what, err)
	}
	b, err := c.Backup().Get(ctx)
	for _, line := range view.BackupWarnings(b) {
		s.ui.Warn("%s", line)
	}
	return Change[client.Backup]{b, view.BackupContents(b)}, err
}

// BackupStatus returns the state of the history backup.
func (s *Service) BackupStatus(ctx context.Context, _ sessionapi.NoParams) (client.Backup, error) {
	c, err := s.sess.OpenCached(ctx)
	if err != nil {
		return client.Backup{}, err
	}
	if s.sess.Fetched() {
		limited, cancel := s.deadline(ctx)
		defer cancel()
		if err := c.Backup().Refresh(limited); err != nil {
			s.ui.Warn("showing local data: %v", err)
		}
	}
	return c.Backup().Get(ctx)
}

// AwaitBackup connects a device that has recovered its account, and waits for the history backup if there is one. It
// can be cancelled safely: the next command resumes.
func (s *Service) AwaitBackup(ctx context.Context) {
	c := s.sess.Client
	s.sess.Start(ctx, c)
	s.lingerLater(c) // the contacts are told
	if b, err := c.Backup().Get(ctx); err != nil || !b.Restoring {
		return
	}
	ctx, cancel := s.historyDeadline(ctx, c)
	defer cancel()
	t, err := s.watchHistory(ctx, c, "restoring the backup", func(h client.HistoryTransfer) bool { return h.Backup },
		c.WaitHistories)
	if err != nil {
		s.ui.Warn("restored %s; %s fetches the rest", historyProgressText(t), s.hint("backup now"))
		return
	}
	t.Total = t.Messages
	s.ui.Say("restored %s from the backup", historySize(t))
}

// ResendToContact sends again the messages that a contact's lost device did not get.
func (s *Service) ResendToContact(ctx context.Context, r sessionapi.PeerRequest) (Change[sessionapi.Resent], error) {
	return changePeer(ctx, s, "contact resend", r.Peer, refs.Finder.AnyAccount,
		func(c *client.Client, id ident.AccountID) (out Change[sessionapi.Resent], err error) {
			if err := s.syncIfBehind(ctx, c); err != nil {
				return out, err
			}
			sent, err := c.Contact(id).ResendStranded(ctx)
			resent := sessionapi.Resent{AccountID: id.String(), Messages: []string{}}
			for _, m := range sent {
				resent.Messages = append(resent.Messages, m.ID.String())
			}
			return Change[sessionapi.Resent]{resent, fmt.Sprintf("sent %s to %s again", render.Count(len(sent), "message"),
				refs.Say(refs.Called(ctx, c, id)))}, err
		})
}

// deleteTimeout allows for many groups and contacts.
const deleteTimeout = 10 * time.Minute

// DeleteAccount deletes the account for good, if the user confirms. Like RevokeLostDevice, it is not in the method table.
// The caller removes the profile afterwards.
func (s *Service) DeleteAccount(ctx context.Context, phrase string) (out sessionapi.AccountDeleted, err error) {
	if err := CheckPhrase(phrase); err != nil {
		return out, err
	}
	c, err := s.sess.Online(ctx)
	if err != nil {
		return out, err
	}
	if err := c.CheckPhrase(phrase); err != nil {
		return out, wrap("account delete", err)
	}
	if err := s.ui.Confirm("This deletes the account on all devices, and nothing restores it. Its invitations and group links end. "+
		"Type delete to go on",
		"delete"); err != nil {
		return out, err
	}
	ctx, cancel := s.sess.Deadline(ctx, deleteTimeout)
	defer cancel()
	defer s.ui.Waiting("deleting the account")()
	deleted, err := c.DeleteAccount(ctx, phrase)
	if errors.Is(err, fault.Denied) {
		return out, s.sess.WrapError("account delete", err)
	}
	if err != nil {
		e := cli.Describe(s.sess.WrapError("account delete: not complete", err))
		e.Try = []string{s.hint("account delete   # continues")}
		return out, e
	}
	out.AccountID = c.Account().ID.String()
	for _, g := range deleted.Remaining {
		out.Groups = append(out.Groups, g.ID.String())
		s.ui.Warn("this device lacked the keys of %s, so it has asked the admins to remove the account", refs.SayGroup(g))
	}
	return out, nil
}
