package client

import (
	"github.com/starling-swarm/starling/client/internal/attachments"
	"github.com/starling-swarm/starling/client/internal/backups"
	"github.com/starling-swarm/starling/client/internal/conv"
	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/devices"
	"github.com/starling-swarm/starling/client/internal/groupchat"
	"github.com/starling-swarm/starling/client/internal/histories"
	"github.com/starling-swarm/starling/client/internal/inbox"
	"github.com/starling-swarm/starling/client/internal/outbox"
	"github.com/starling-swarm/starling/client/internal/people"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/client/internal/usernames"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

// This file shows what the client does when something happens, as jobs.go does for the passing of time. The packages below import only downwards, and reach those
// above them through their Hooks, whose fields say when they are called. The handlers of an event run in the order of their
// list; those that get a transaction share it, and an error of one rolls back all.

// wire connects the client's parts. It runs once, after all of them are built.
func (c *Client) wire() {
	c.core.Hooks = c.coreHooks()
	c.people.Hooks = people.Hooks{
		Approved:      c.convs.ConfirmRequests, // send the receipts that its requests did not get
		NewGeneration: c.out.RecipientChanged,  // resend what was encrypted to outdated keys
		Replaced: []func(*store.Tx, *core.Effects, ident.AccountID, account.Event){
			c.out.RecipientReplaced, // fail the messages without a receipt, or ask which it has; only the user resends them
			c.groups.RemoveDeleted,  // as an admin, remove a deleted account
			c.groups.CheckRecovered, // as an admin, check the keys of a recovered one
		},
		InGroup:  c.groups.InGroup,
		MayPost:  c.groups.MayPost,
		LateMail: c.groups.DropLateOffers, // drop the invitations that a removed device sent
	}
	c.convs.Hooks = conv.Hooks{
		Moderates: c.groups.Moderates,
	}
	c.in.Hooks = inbox.Hooks{
		Mail:           c.kindsOfMail(),
		Copies:         c.kindsOfCopies(),
		Delta:          c.docs.ApplyDelta,
		LinkRequest:    c.devices.HandleLinkRequest,
		Profile:        c.names.HandleProfile, // note the username that the sender shows
		Knows:          c.groups.Lists,        // read the certificates of fellow members, as those of contacts
		ConversationOf: c.groups.ConversationOf,
		Credentials:    []inbox.Credential{c.presentsToken, c.groups.NamesUnlisted},
		Prepare:        c.prepareGreetings,
		HiddenReceipt:  c.groups.InvitationsDelivered,
		Accepted:       c.out.RecipientAccepted,
		Missing:        c.out.ApplyMissing,
		ReadAhead:      c.docs.ReadAhead,
		Synced:         c.docs.FetchSnapshotIfNew,
	}
	c.out.Hooks = outbox.Hooks{
		Deliveries:    c.kindsOfDeliveries(),
		HiddenFailure: c.groups.InvitationLost,
		RenewFiles:    c.files.Renew,
		PushDocuments: c.docs.Push,
	}
	c.groups.Hooks = groupchat.Hooks{
		Signal:        c.calls.HandleGroupMail,
		Departure:     c.push.ScheduleSweep, // end the former member's push registrations
		RestoredUntil: c.backups.RestoredUntil,
	}
	c.files.Hooks = attachments.Hooks{OpenBackup: c.backups.OpenFile}
	c.histories.Hooks = histories.Hooks{Missed: c.groups.ShareRecords, SyncAll: c.syncMailboxes}
	c.backups.Hooks = backups.Hooks{SyncAll: c.syncMailboxes}
	c.devices.Hooks = devices.Hooks{SyncAll: c.syncMailboxes, SyncOwn: c.syncOwn}
	c.names.Hooks = usernames.Hooks{NameGivenUp: c.announceProfile, Offered: c.queueOffer}
}

// coreHooks lists the handlers of the events that concern the whole device.
func (c *Client) coreHooks() core.Hooks {
	return core.Hooks{
		// A transaction has failed.
		Rollback: []func(){c.people.ClearCache, c.groups.ClearCache},

		// The cluster answers again.
		Online: []func(){
			c.out.KickAll,      // retry the deliveries
			c.groups.KickAll,   // retry the work of each group
			c.names.DeferCheck, // keep the check of the usernames apart from this connection
			c.jobs.Wake,        // retry the jobs
		},

		// The account has a new generation: a device was added or removed, the account was recovered, or a week has passed.
		Adopted: []func(*store.Tx, *core.Effects, *account.Adoption) error{
			c.out.SenderChanged,               // resend what was authenticated with outdated keys
			c.checkStillBehind,                // release the mail that waited for newer keys
			c.groups.DisownSuccessors,         // give up groups that were continued with a removed device's knowledge
			c.groups.SettleAll,                // replace the keys that a removed device knows, and renew requests to rejoin
			c.histories.CompareWithNewDevices, // compare the conversations if the devices have changed
			c.devices.NoteSlotKey,             // note whether this device's own key has to be replaced
			c.devices.NoteChange,              // make due what must follow a change of this device's making
			c.devices.RepeatReport,            // tell the other devices again how far this one has fetched
			c.push.SweepAfterRemoval,          // end a removed device's push registrations
			c.repeatDisownedWrites,            // store again what was written without knowing of a removal
			c.recordAdoption,                  // tell the user, and wake the jobs
		},

		// This device was revoked, or excluded by a recovery.
		Excluded: c.out.FailLate, // fail what it has stored since, which recipients reject

		// The cluster was restored from a backup, or has lost data of this account. Its generations are stored again by now.
		Restored: []func(*store.Tx, *core.Effects) error{
			c.in.Rewind,              // read the own mailbox from its start
			c.groups.CompareLogs,     // compare each group's log with the nodes', and repeat requests to join
			c.groups.RepeatTakeOvers, // continue the groups of a lost cluster, and store records of take-overs again
			c.histories.RepairAgain,  // compare the conversations with the other devices
			c.devices.ReportAgain,    // tell them again how far this one has fetched
			c.people.ShareMarks,      // and which contacts have deleted their accounts
			c.backups.AuditSoon,      // check that the nodes have the whole history backup
			c.push.RegisterAgain,     // store the push registrations again
			c.doubtInvitations,       // tell the user of invitations that have ended
			c.storeAgain,             // store the documents, keys, usernames and undelivered messages again
		},

		Kick:   c.out.Kick,
		Wake:   c.jobs.Wake,
		Render: c.render,
	}
}

// recordAdoption notes what a new generation of the account has changed, and wakes the jobs that depend on its keys.
func (c *Client) recordAdoption(tx *store.Tx, fx *core.Effects, a *account.Adoption) error {
	c.devices.RecordChanges(tx, fx, a)
	c.devices.NoteFirstRecords(tx, a)
	c.docs.NoteRemoval(tx, a)
	fx.Then(c.core.Wake)
	return tx.Err()
}

// kindsOfMail lists the bodies from other accounts that have a handler. Any other body changes a message, or becomes one:
// see inbox.Inbox.handleMessage.
func (c *Client) kindsOfMail() []inbox.MailKind {
	return []inbox.MailKind{
		{Body: (*bodyv1.Body_Receipt)(nil), Apply: c.in.HandleReceipt},
		{Body: (*bodyv1.Body_Typing)(nil), Apply: c.handleTyping},
		{Body: (*bodyv1.Body_Invited)(nil), Apply: c.handleInvited},
		{Body: (*bodyv1.Body_GroupInvitation)(nil), Apply: c.groups.HandleInvitation, Summarize: groupchat.SummarizeInvitation},
		{Body: (*bodyv1.Body_GroupReturn)(nil), Apply: c.groups.ApplyRejoin},
		{Body: (*bodyv1.Body_NameOffer)(nil), Apply: c.names.HandleOffer, Summarize: usernames.SummarizeOffer},
		{Body: (*bodyv1.Body_CallSignal)(nil), Apply: c.calls.HandleMail},
		{Body: (*bodyv1.Body_Notice)(nil), Apply: c.calls.HandleMail}, // may carry a call's signal
		{Body: (*bodyv1.Body_Contest)(nil), ApplyUnverified: c.handleContest},
		{Body: (*bodyv1.Body_RequestResponse)(nil), Apply: c.answerRecovered}, // carries only the profile
		{Body: (*bodyv1.Body_Draft)(nil), Apply: inbox.Ignore},                // counts only as a copy
	}
}

// kindsOfCopies lists what the account's other devices send to this one.
func (c *Client) kindsOfCopies() map[account.CopyKind]inbox.CopyHandler {
	return map[account.CopyKind]inbox.CopyHandler{
		account.CopySent:     c.applySentCopy,
		account.CopyQueued:   c.histories.ApplyQueued,
		account.CopyDraft:    c.convs.ApplyDraft,
		account.CopyCall:     c.calls.HandleCopy,
		account.CopyGroup:    c.groups.ApplyOwnCopy,
		account.CopyHistory:  c.histories.ApplyOffer,
		account.CopySummary:  c.histories.ApplySummary,
		account.CopyFetched:  c.devices.ApplyFetched,
		account.CopyAnnounce: c.core.ApplyAnnouncement,
		account.CopyFence:    c.core.ApplyFenceNotice,
		account.CopyJournal:  c.core.ApplyJournalCopy,
	}
}

// kindsOfDeliveries lists what the outbox stores.
func (c *Client) kindsOfDeliveries() map[store.DeliveryKind]outbox.Deliverer {
	return map[store.DeliveryKind]outbox.Deliverer{
		// To another account.
		store.DeliveryMessage: {Try: c.out.DeliverInbox, DeniedForGood: true, Namespace: envelope.Inbox},
		store.DeliveryReceipt: {Try: c.out.DeliverInbox, DeniedForGood: true, Namespace: envelope.Inbox},
		store.DeliveryRecheck: {Try: c.out.Recheck},

		// To a group.
		store.DeliveryGroup: {Try: c.groups.Deliver, TryAll: c.groups.DeliverAll, DeniedForGood: true, Namespace: envelope.GroupMail},
		store.DeliveryErase: {Try: c.groups.DeliverErase},

		// To the account's other devices.
		store.DeliveryCopy:      {Try: c.out.DeliverOwn, TryAll: c.out.DeliverCopies, Namespace: envelope.Sync},
		store.DeliveryAnnounce:  {Try: c.out.DeliverOwn, TryAll: c.out.DeliverCopies, Namespace: envelope.Sync},
		store.DeliveryFetched:   {Try: c.out.DeliverOwn, TryAll: c.out.DeliverCopies, Namespace: envelope.Sync},
		store.DeliveryCall:      {Try: c.out.DeliverOwn, Namespace: envelope.Sync},
		store.DeliveryJournal:   {Try: c.out.DeliverOwn, TryAll: c.out.DeliverCopies, Namespace: envelope.Sync},
		store.DeliveryGroupCopy: {Try: c.out.DeliverOwn, TryAll: c.out.DeliverCopies, Done: c.groups.CopyStored, Namespace: envelope.Sync},
		store.DeliveryDraft:     {Try: c.out.DeliverOwn},
		store.DeliverySummary:   {Try: c.out.DeliverOwn, TryAll: c.out.DeliverCopies},
		store.DeliveryQueued:    {Try: c.deliverQueued},
	}
}
