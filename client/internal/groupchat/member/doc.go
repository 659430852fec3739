// Package member is the base of closed groups: this device's state and keys of each group, its access to the group's
// mailbox, and the work that every member does. The other packages below groupchat build on it. It reaches them only
// through the functions given to [New] and those in [Tasks].
//
// A [Group] and its state are accessed only inside store transactions. Code that learns a fact about the account's
// membership adds it to Group.Record and calls [Engine.Settle]; package membership derives the status from it.
//
// State:
//
//	engine.go, group.go, successor.go     the stored groups, and the groups that continue them after a take-over
//	replaced.go, standing.go              the work of a group that is continued; the invitations to its successor
//	types.go, reach.go                    forms, roles and info; the delivery state of invitations
//	notices.go, gap.go, warnings.go       rows and events that inform the user
//	names.go                              when names are read, listed and announced
//	posting.go                            who can post, now and in earlier parts of the mailbox
//	missed.go                             whether the conversation has a gap
//	changes.go, asks.go                   the queues of this device's changes and of requests to the admins
//
// Running:
//
//	run.go, failure.go                    starting and stopping a worker for each group
//	tasks.go, task.go, codec.go           the kinds of task and marker; their types; the encodings of their notes
//	scheduler.go, tidy.go                 running tasks that are due; dropping stale markers
//
// The mailbox:
//
//	mailbox.go, request.go, control.go    requests to it; direct messages about a group
//	log.go, commit.go                     reading commits and key slots; storing a commit
//	subscription.go                       subscriptions
//	catchup.go, current.go, absence.go    reaching its end, also after messages have expired
//
// This account's membership:
//
//	settle.go, attempts.go, offers.go     acting on the record; its attempts to join; its invitations
//	enter.go, history.go, leave.go        installing and erasing keys; those of earlier messages; leaving
//	siblings.go, handover.go, welcome.go  the record and the keys from other devices; the keys from an admin
//	schedule.go, leaf.go, urgent.go       rotating generations and leaf keys, also after a revocation
//	spare.go                              the spare keys of a sole admin
//
// Facts that this package records and others act on:
//
//	credential.go, vouches.go, forged.go  whether members' accounts vouch for their keys
//	recovered.go                          members' recoveries and rejoin requests (package admin)
//	restored.go, lost.go                  the changes that a restore of the cluster has undone (package rebase)
//	watch.go, lookout.go                  the activity of the admins (packages takeover and successor)
//
// schema30.go migrates the memberships of profiles up to that schema.
package member
