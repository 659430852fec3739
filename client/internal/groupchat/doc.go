// Package groupchat runs closed groups on one device. Package groups defines the protocol; this package and those below
// it do the I/O, and own the rows of groups and of their changes, requests, links, tasks and handovers.
//
// Each of them imports only earlier ones, and the rest of the client imports only groupchat:
//
//	lease      which groups are followed at a time
//	member     this device's state and keys, its access to the log, workers and tasks
//	advice     keeping two active admins
//	view       a group as the user sees it
//	successor  finding and following the group that continues another
//	messages   sending and receiving
//	pins       passing pinned messages on to newcomers
//	admin      changing a group, and answering requests
//	join       joining and rejoining
//	backfill   the messages that a recovered member has missed
//	rebase     repairing after a restore of the cluster
//	takeover   continuing a group whose admins are gone
//
// This package joins them:
//
//	groups.go, api.go, types.go, push.go     the interface to the rest of the client
//	handlers.go                              the handlers that client/wiring.go lists
//	dispatch.go, tasks.go                    direct messages, commands and tasks that need several packages
//	worker.go, steps.go                      a group's loops; the one that commits
//	follow.go, apply.go, mail.go             the loop that applies commits and messages in order
//	forkcheck.go, left_out.go, dropped.go    its checks when commits, key slots or messages are missing
package groupchat
