package groupchat

import (
	"context"

	"github.com/starling-swarm/starling/client/internal/conv"
	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/inbox"
	"github.com/starling-swarm/starling/client/internal/jobs"
	"github.com/starling-swarm/starling/client/internal/outbox"
	"github.com/starling-swarm/starling/client/internal/people"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

// wire does for a device what client/wiring.go does for the client, which these tests cannot import. The hooks that lead to
// other packages do nothing, and those for files and further devices are nil.
func (d *device) wire(convs *conv.Conversations) {
	k, in, out := d.core, d.inbox, d.outbox
	k.Hooks = core.Hooks{
		Rollback: []func(){d.people.ClearCache, d.ClearCache},
		Online:   []func(){out.KickAll, d.KickAll, d.jobs.Wake},
		Adopted:  []func(*store.Tx, *core.Effects, *account.Adoption) error{out.SenderChanged, d.DisownSuccessors, d.SettleAll},
		Restored: []func(*store.Tx, *core.Effects) error{in.Rewind, d.CompareLogs, d.RepeatTakeOvers},
		Kick:     out.Kick,
		Wake:     d.jobs.Wake,
		Render:   func(_ *store.Tx, all []core.Event) func() { return func() { d.facts.add(all) } },
	}
	d.people.Hooks = people.Hooks{
		Approved:      convs.ConfirmRequests,
		NewGeneration: out.RecipientChanged,
		Replaced: []func(*store.Tx, *core.Effects, ident.AccountID, account.Event){
			out.RecipientReplaced, d.RemoveDeleted, d.CheckRecovered,
		},
		InGroup:  d.InGroup,
		MayPost:  d.MayPost,
		LateMail: d.DropLateOffers,
	}
	convs.Hooks = conv.Hooks{Moderates: d.Moderates}
	in.Hooks = inbox.Hooks{
		Mail: []inbox.MailKind{
			{Body: (*bodyv1.Body_Receipt)(nil), Apply: in.HandleReceipt},
			{Body: (*bodyv1.Body_GroupInvitation)(nil), Apply: d.HandleInvitation, Summarize: SummarizeInvitation},
			{Body: (*bodyv1.Body_GroupReturn)(nil), Apply: d.ApplyRejoin},
			{Body: (*bodyv1.Body_RequestResponse)(nil), Apply: inbox.Ignore},
			{Body: (*bodyv1.Body_Draft)(nil), Apply: inbox.Ignore},
			{Body: (*bodyv1.Body_Notice)(nil), Apply: inbox.Ignore},
		},
		Copies: map[account.CopyKind]inbox.CopyHandler{
			account.CopyGroup:    d.ApplyOwnCopy,
			account.CopyDraft:    convs.ApplyDraft,
			account.CopyAnnounce: k.ApplyAnnouncement,
			account.CopyFence:    k.ApplyFenceNotice,
			account.CopyJournal:  k.ApplyJournalCopy,
		},
		Profile:       inbox.Ignore,
		Knows:         d.Lists,
		Credentials:   []inbox.Credential{d.NamesUnlisted},
		Prepare:       func(context.Context, []*inbox.Claim) {},
		HiddenReceipt: d.InvitationsDelivered,
		Accepted:      out.RecipientAccepted,
		Missing:       out.ApplyMissing,
		ReadAhead:     func(context.Context) error { return nil },
		Synced:        func(context.Context, envelope.Result) error { return nil },
	}
	mail := outbox.Deliverer{Try: out.DeliverInbox, DeniedForGood: true, Namespace: envelope.Inbox}
	own := outbox.Deliverer{Try: out.DeliverOwn, TryAll: out.DeliverCopies, Namespace: envelope.Sync}
	out.Hooks = outbox.Hooks{
		Deliveries: map[store.DeliveryKind]outbox.Deliverer{
			store.DeliveryMessage:   mail,
			store.DeliveryReceipt:   mail,
			store.DeliveryRecheck:   {Try: out.Recheck},
			store.DeliveryGroup:     {Try: d.Deliver, TryAll: d.DeliverAll, DeniedForGood: true, Namespace: envelope.GroupMail},
			store.DeliveryErase:     {Try: d.DeliverErase},
			store.DeliveryCopy:      own,
			store.DeliveryAnnounce:  own,
			store.DeliveryJournal:   own,
			store.DeliveryGroupCopy: {Try: out.DeliverOwn, TryAll: out.DeliverCopies, Done: d.CopyStored, Namespace: envelope.Sync},
			store.DeliveryFetched:   own,
			store.DeliveryCall:      {Try: out.DeliverOwn, Namespace: envelope.Sync},
			store.DeliverySummary:   {Try: out.DeliverOwn, TryAll: out.DeliverCopies},
			store.DeliveryDraft:     {Try: out.DeliverOwn},
		},
		HiddenFailure: d.InvitationLost,
		PushDocuments: func(context.Context) (bool, error) { return false, nil },
	}
	d.Hooks = Hooks{
		Signal:        func(*store.Tx, *core.Effects, Signal) {},
		Departure:     func(*store.Tx, ident.PeerKey) {},
		RestoredUntil: func(*store.Tx) unixms.Time { return 0 },
	}
}

// jobTable returns the jobs of the packages that the device has.
func (d *device) jobTable(convs *conv.Conversations) []*jobs.Job {
	tasks := &jobs.Job{Name: "tasks", Due: d.TasksDue, Run: d.RunTasks,
		Watch: []jobs.Signal{d.core.GroupTaskScheduled, d.Woken.Watch}}
	resume := &jobs.Job{Name: "resume", Due: jobs.If(d.MustResume), Run: d.Resume}
	tasks.After = []*jobs.Job{resume}
	return []*jobs.Job{resume, tasks,
		{Name: "retry", After: []*jobs.Job{tasks}, Needs: jobs.Online, Due: jobs.If(d.HasWaitingTasks), Run: d.RetryTasks,
			Watch: []jobs.Signal{d.Woken.Watch}},
		{Name: "reread", Needs: jobs.Online, Due: jobs.If(d.inbox.WasReread), Run: d.inbox.SyncAfterReread},
		{Name: "verify", Keys: d.inbox.AwaitedSenders, RunKey: d.inbox.VerifySender, Watch: []jobs.Signal{d.inbox.SendersChanged}},
		{Name: "expire", Run: convs.Expire, Watch: []jobs.Signal{convs.Timed.Watch}},
	}
}
