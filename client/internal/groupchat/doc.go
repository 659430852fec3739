// Package groupchat runs closed groups on one device. It follows each group's mailbox, commits this device's
// changes, answers requests to the admins, and synchronizes the account's devices. Package groups defines the
// protocol; this package does the I/O.
//
// Groups has a worker for every active group, with three loops: one follows the mailbox, one reads requests
// to the admins, and one commits pending changes. A group's state is accessed only inside transactions.
// Groups.mu guards the workers and waiters, and worker.mu the data that a worker's loops share. The package
// owns the rows of groups and of their changes, requests, links, tasks and handovers.
//
// Files:
//
//	api.go, view.go, groups.go                   the interface to package client
//	engine.go, failure.go, request.go            the stored groups, and requests
//	worker.go, pool.go, scheduler.go             workers, the limit on subscriptions, and timed tasks
//
// This account's membership, whose status and actions package membership derives:
//
//	settle.go, siblings.go, migrate.go           acting on the record, sharing it, and earlier profiles
//	join.go, offers.go, join_*.go                invitations and joining; start with join.go
//	enter.go, history.go, handover.go            installing and erasing keys, and passing them to siblings
//	rejoin.go, spare.go                          getting lost keys back
//
// A member's work:
//
//	follow.go, log.go, apply.go, mail.go         reading the mailbox in order
//	catchup.go, current.go, absence.go           reaching its end, also after slots or messages have expired
//	forkcheck.go, left_out.go                    findings that several replicas must confirm
//	send.go, deliver.go, messages.go, notices.go messages, and notices made from commits
//	schedule.go, urgent.go, leaves.go            key rotation
//	credential.go, forged.go                     verifying members
//	restored.go, rebase.go, lost.go              continuing after a restore of the cluster
//	takeover*.go, successor.go                   continuing a group whose admins are gone
//	room.go, push.go, signals.go                 a full mailbox, notifications and calls
//
// An admin's work:
//
//	changes.go, commit.go, steps.go, backoff.go  this device's pending changes
//	invite.go, sent.go, link.go, admit.go        invitations, and which messages a new member can read
//	admin.go, requests.go, void_joins.go         requests and joins of others
//	readmit.go, recovered*.go                    their rejoins and recoveries
package groupchat
