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
//	engine.go, failure.go, request.go            the stored groups, and requests
//	worker.go, pool.go                           workers, and the limit on subscriptions
//	follow.go, log.go, mail.go, catchup.go       reading the mailbox in order
//	forkcheck.go, left_out.go                    findings that several replicas must confirm
//	absence.go                                   catching up after slots or messages have expired
//	room.go, leaves.go                           a full mailbox, and the growth of the log
//	restored.go, rebase.go, lost.go              continuing after a restore of the cluster
//	changes.go, commit.go, steps.go, backoff.go  this device's pending changes
//	admin.go, requests.go                        requests to the admins
//	admit.go, history.go                         which messages a new member can read
//	invite.go, sent.go, link.go                  invitations and their delivery
//	invited.go, join.go, reserve.go              received invitations, and joining
//	selfjoin.go, selfjoin_commit.go              joining without an admin
//	send.go, messages.go, notices.go             messages, and notices made from commits
//	scheduler.go, schedule.go, urgent.go         timed tasks and key rotation
//	devices.go, handover.go, rejoin.go, spare.go keys for the account's other devices
//	readmit.go                                   the admins' side of a rejoin
//	credential.go, forged.go, strangers.go       verifying members, and limits on strangers
//	push.go                                      marks and memberships for push notifications
//	api.go, view.go, groups.go                   the interface to package client
package groupchat
