package client

import (
	"slices"
	"time"

	"github.com/starling-swarm/starling/client/internal/devices"
	"github.com/starling-swarm/starling/client/internal/docsync"
	"github.com/starling-swarm/starling/client/internal/inbox"
	"github.com/starling-swarm/starling/client/internal/jobs"
	"github.com/starling-swarm/starling/client/internal/people"
	"github.com/starling-swarm/starling/client/internal/push"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/client/internal/usernames"
)

// This file shows what the client does when time passes, as wiring.go does for events. Each job says when it is due, what it
// needs, and who waits for it: a read (SyncToHeads), the end of a program (Flush, Idle, Maintain), Maintain for a few seconds,
// or nobody. Package jobs has the rules that apply to all. Jobs run concurrently, except as After says.

// The rows below use these names.
const (
	online  = jobs.Online
	ifSpare = jobs.Spare
	atExit  = jobs.Exit
	atRead  = jobs.Read
)

// jobTable returns all jobs.
func (c *Client) jobTable() []*jobs.Job {
	// Other jobs act on what these find. Each connection makes the first one due.
	check := &jobs.Job{Name: "check for a restore", Needs: online, MaxDelay: 30 * time.Second,
		Due: jobs.If(c.core.RestoreCheckDue), Run: c.core.CheckRestore, Watch: []jobs.Signal{c.core.DirectoryFetched}}
	absence := &jobs.Job{Name: "note an absence", Needs: online, Before: atRead, Hourly: true,
		Due: jobs.If(c.wasOffline), Run: c.noteOnline}
	lost := &jobs.Job{Name: "store lost data again", Needs: online, Before: atExit,
		Due: jobs.If(hasLostData), Run: c.storeLostData}
	repair := &jobs.Job{Name: "complete a repair", Needs: online, Before: atExit,
		Due: jobs.If(docsync.MetaMend.Get), Run: c.CompleteRepair}
	catchUp := &jobs.Job{Name: "read the newest snapshot", Needs: online, After: []*jobs.Job{lost, repair},
		Due: jobs.If(c.hasSiblings), Run: c.docs.CatchUp}

	return slices.Concat([]*jobs.Job{check, absence, lost, repair, catchUp},
		c.documentJobs(lost, repair, catchUp), c.keyJobs(lost, repair), c.mailJobs(absence, lost),
		c.contactJobs(check), c.groupJobs(), c.transferJobs(), c.localJobs())
}

func (c *Client) hasSiblings(*store.Tx) bool { return c.core.Keys.ManyDevices() }

// documentJobs maintain the documents that the account's devices share.
func (c *Client) documentJobs(lost, repair, catchUp *jobs.Job) []*jobs.Job {
	removals := &jobs.Job{Name: "repeat removals of contacts", Needs: online, Before: atRead,
		Due: jobs.If(c.docs.RemovalsDue), Run: c.docs.RepeatRemovals}
	snapshot := &jobs.Job{Name: "write a snapshot", Needs: online, Before: atExit, After: []*jobs.Job{lost, repair, catchUp, removals},
		Due: jobs.If(c.docs.SnapshotDue), Run: c.docs.SnapshotIfDue}
	return []*jobs.Job{
		removals,
		snapshot,
		{Name: "erase old keys of documents", Needs: online, Before: atExit, After: []*jobs.Job{lost, snapshot},
			Due: jobs.If(c.docs.HasSpentKeys), Run: c.docs.DropSpentKeys},
		{Name: "publish the access key", Needs: online, Before: atExit, After: []*jobs.Job{repair, catchUp},
			Due: jobs.If(c.docs.AccessDue), Run: c.docs.PublishAccess},
		{Name: "state the release", Needs: online, Before: atExit,
			Due: jobs.If(c.docs.ReleaseUnstated), Run: c.docs.StateRelease},
		{Name: "read the mailbox again", Needs: online,
			Due: jobs.If(c.in.WasReread), Run: c.in.SyncAfterReread},
	}
}

// keyJobs maintain the account's keys and its list of devices.
func (c *Client) keyJobs(lost, repair *jobs.Job) []*jobs.Job {
	warning := &jobs.Job{Name: "warn of silent devices", Needs: online, Before: atExit,
		Due: jobs.If(c.devices.WarningDue), Run: c.devices.WarnOfSilence}
	erasure := &jobs.Job{Name: "erase day keys", Needs: online, Before: atExit,
		Due: jobs.If(c.devices.ErasureDue), Run: c.devices.EraseSeeds}
	return []*jobs.Job{
		warning,
		erasure,
		{Name: "erase keys of previews", Needs: online, Before: atExit,
			Due: jobs.If(c.people.ChainErasureDue), Run: c.people.EraseChainKeys},
		{Name: "report to the other devices", Needs: online, Before: atExit,
			Due: jobs.If(c.devices.PresenceDue), Run: c.devices.ReportPresence},
		{Name: "change the account's keys", Needs: online, Before: atExit, After: []*jobs.Job{lost, repair, warning},
			Due: jobs.If(c.devices.RotationDue), Run: c.devices.RotateIfDue},
		{Name: "publish day keys", Needs: online, Before: atExit,
			Due: jobs.If(c.devices.DayKeysDue), Run: c.devices.PublishDayKeys},
		{Name: "finish a change of devices", Needs: online, Before: atExit,
			Due: jobs.If(c.devices.ChangeDue), Run: c.devices.FinishChange},
		{Name: "publish the list of devices", Needs: online, Before: atExit,
			Due: jobs.If(c.devices.DevicesDue), Run: c.devices.PublishDevices},
		{Name: "look for a contest", Needs: online, Before: atExit, Hourly: true,
			Due: jobs.If(c.devices.MayBeContested), Run: c.devices.CheckOwnContest},
		// An excluded device can write to a contact until that is told.
		{Name: "greet contacts", Needs: online, Before: atExit,
			Due: jobs.If(devices.HasUntold), Run: c.greetContacts},
		{Name: "make room in the mailbox", Needs: online, Before: atExit, After: []*jobs.Job{erasure},
			Due: jobs.If(c.devices.QuotaDue), Run: c.devices.CheckQuota},
		{Name: "drop tombstones", Needs: online, Before: atExit, Hourly: true, After: []*jobs.Job{erasure},
			Run: c.devices.CollectTombstones},
	}
}

// mailJobs follow up on sent and received messages.
func (c *Client) mailJobs(absence, lost *jobs.Job) []*jobs.Job {
	moved := []jobs.Signal{c.core.Moved.Watch}
	return []*jobs.Job{
		// A read awaits the first lookup of each sender by itself.
		{Name: "verify senders", Keys: c.in.AwaitedSenders, RunKey: c.in.VerifySender, Watch: []jobs.Signal{c.in.SendersChanged}},
		{Name: "correct dates", Needs: online, Run: c.out.CorrectDates},
		{Name: "note keep-days", Due: jobs.If(c.in.KeepDaysRaised), Run: c.in.NoteKeepDays,
			Watch: []jobs.Signal{c.core.DirectoryFetched}},
		// The note with the files of another device's message arrives through the mailbox.
		{Name: "send scheduled messages", Needs: online, Before: atExit,
			Due: c.scheduledDue, Run: c.sendDue, Watch: moved, Pace: time.Minute},
		{Name: "fail expired messages", Needs: online, Before: atRead, After: []*jobs.Job{absence, lost},
			Due: c.out.ExpiryDue, Run: c.out.FailExpired},
		{Name: "poll recipients after a restore", Needs: online, Before: atExit, Hourly: true, After: []*jobs.Job{lost},
			Due: jobs.If(c.core.SuspectsRestore), Run: c.out.PollRecipients},
		{Name: "send owed receipts", Needs: online, Before: atExit,
			Due: jobs.If(inbox.OwesReceipts), Run: c.in.SendOwed},
		{Name: "tell of unreadable mail", Needs: online, Before: atExit,
			Due: jobs.If(hasEarlierMail), Run: c.tellOfEarlierMail, Watch: moved, Pace: time.Minute},
	}
}

// contactJobs deal with other accounts, invitations and usernames.
func (c *Client) contactJobs(check *jobs.Job) []*jobs.Job {
	contests := &jobs.Job{Name: "decide contests", Needs: online, Before: atRead,
		Due: jobs.If(people.ContestDue), Run: c.people.DecideContests}
	greetings := &jobs.Job{Name: "approve invited people", Needs: online, Before: atRead,
		Due: jobs.If(hasGreetings), Run: c.settleGreetings}
	withdrawals := &jobs.Job{Name: "withdraw invitations", Needs: online, Before: atExit, After: []*jobs.Job{greetings},
		Due: jobs.If(c.withdrawalsDue), Run: c.finishWithdrawals}
	newNames := &jobs.Job{Name: "check new usernames", Needs: online, Before: atRead,
		Due: jobs.If(usernames.HasUnchecked), Run: c.names.CheckNew, Watch: []jobs.Signal{c.names.Shown.Watch}}
	return []*jobs.Job{
		contests,
		greetings,
		newNames,
		{Name: "refresh certificates", Needs: online, Before: atExit, After: []*jobs.Job{contests},
			Due: jobs.If(people.RefreshDue), Run: c.people.RefreshCerts},
		{Name: "tell contacts of lost keys", Needs: online, Before: atExit,
			Due: jobs.If(people.SuspectsLag), Run: c.people.TellLagging},
		{Name: "join invited groups", Needs: online, Before: atExit,
			Due: jobs.If(hasGroupLinks), Run: c.joinInvitedGroups},
		{Name: "tell the steward the pseudonym", Needs: online, Before: atExit,
			Due: jobs.If(owesPseudonym), Run: c.tellSteward},
		{Name: "check invitations", Needs: online, Before: atRead, After: []*jobs.Job{check},
			Due: c.invitationCheckDue, Run: c.checkInvitations},
		withdrawals,
		{Name: "close invitations", Needs: online, Before: atExit, Hourly: true, After: []*jobs.Job{greetings, withdrawals},
			Due: jobs.If(c.hasInvitations), Run: c.tidyInvitations},
		{Name: "recheck usernames", Needs: online, Before: atExit, After: []*jobs.Job{newNames},
			Due: c.names.RecheckDue, Run: c.names.Recheck},
		{Name: "send offers of usernames", Needs: online, Before: atExit,
			Due: jobs.If(c.names.OffersDue), Run: c.names.SendOffers},
		{Name: "update own usernames", Needs: online, Before: atRead,
			Due: jobs.If(c.names.OwnChanged), Run: c.names.MaintainIfDue},
		// Its due time keeps the regular check apart from the connection, so that no command hurries it.
		{Name: "renew own usernames", Needs: online, Before: atExit,
			Due: c.names.CheckDue, Run: c.names.MaintainIfDue},
	}
}

// groupJobs run the stored tasks of groups, such as erasing and changing their keys, and the push registrations.
func (c *Client) groupJobs() []*jobs.Job {
	resume := &jobs.Job{Name: "resume groups", Due: jobs.If(c.groups.MustResume), Run: c.groups.Resume}
	tasks := &jobs.Job{Name: "maintain groups", Before: atExit, After: []*jobs.Job{resume},
		Due: c.groups.TasksDue, Run: c.groups.RunTasks, Watch: []jobs.Signal{c.core.GroupTaskScheduled, c.groups.Woken.Watch}}
	// Every change of the documents comes back through the own mailbox.
	changes := []jobs.Signal{c.core.Moved.Watch, c.groups.Moved.Watch, c.core.DirectoryFetched}
	return []*jobs.Job{
		resume,
		tasks,
		{Name: "retry tasks of groups", Needs: online, Before: atExit, After: []*jobs.Job{tasks},
			Due: jobs.If(c.groups.HasWaitingTasks), Run: c.groups.RetryTasks, Watch: []jobs.Signal{c.groups.Woken.Watch}},
		{Name: "register for notifications", Needs: online, Before: atExit,
			Due: jobs.If(c.push.Due), Run: c.push.Register, Watch: changes, Pace: push.Pace},
		{Name: "change notifications", Needs: online, Before: atExit,
			Due: jobs.If(c.push.ChangedSinceFailure), Run: c.push.Register, Watch: changes[:1], Pace: push.Pace},
		{Name: "replace keys of previews", Needs: online, Before: atExit,
			Due: jobs.If(c.push.ChainsDue), Run: c.renewChains, Watch: []jobs.Signal{c.core.Moved.Watch, c.core.DirectoryFetched},
			Pace: push.Pace},
	}
}

// transferJobs move files, histories and the history backup.
func (c *Client) transferJobs() []*jobs.Job {
	return []*jobs.Job{
		// It does not need the connection, so that a command builds the circuits of a file beside it.
		{Name: "store and delete files", Before: atExit,
			Keys: c.files.Unfinished, RunKey: c.files.Process, Watch: []jobs.Signal{c.files.Woken.Watch, c.convs.Deleted.Watch}},
		{Name: "transfer histories", Before: ifSpare,
			Keys: c.histories.Unfinished, RunKey: c.histories.Transfer, Watch: []jobs.Signal{c.histories.Added.Watch}},
		{Name: "compare conversations", Needs: online, Before: atExit,
			Due: c.histories.ReconcileDue, Run: c.histories.SyncAndReconcile,
			Watch: []jobs.Signal{c.core.Doubted.Watch, c.histories.Summarized.Watch}},
		{Name: "back up the history", Needs: online, Before: ifSpare, MaxDelay: time.Hour,
			Due: c.backups.Due, Run: c.backups.RunRound, Watch: []jobs.Signal{c.backups.Woken.Watch}},
	}
}

// localJobs make no request. Run and Close do what of them a program must not leave behind.
func (c *Client) localJobs() []*jobs.Job {
	return []*jobs.Job{
		{Name: "erase disappearing messages", Run: c.convs.Expire, Watch: []jobs.Signal{c.convs.Timed.Watch}},
		{Name: "purge deleted messages", Due: c.purgeDue, Run: c.purgeDeleted, Watch: []jobs.Signal{c.profile.Erased}},
		{Name: "erase opened files", Due: copiesDue, Run: c.eraseCopies, Watch: []jobs.Signal{c.profile.Erased, c.convs.Timed.Watch}},
		{Name: "index messages", Due: c.indexDue, Run: c.index, Watch: []jobs.Signal{c.unindexed.Watch}, Pace: indexAfter},
		{Name: "delete unused files", Due: c.files.SweepDue, Run: c.files.Sweep},
		// Only a time that the cluster has confirmed may say what is old.
		{Name: "forget old records", Needs: online, Before: atExit, Hourly: true, Run: c.forgetOldRecords},
	}
}
