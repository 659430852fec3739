// Package client is Starling's embedded messenger. A [Client] holds one device of an account, and synchronizes its
// conversations with the cluster and the account's other devices. All its state is in one directory, the profile.
//
//	c, err := client.Open(client.Config{Dir: dir})
//	go c.Run(ctx)
//	sent, err := c.Send(ctx, peer, client.Outgoing{Text: "hello"})
//	receipt, err := c.Wait(ctx, sent.ID, client.StateStored)
//
// The sections below name the functions for each task. The examples that they cite are in this package's example*_test.go, and
// "go test -run Example" runs them on a cluster of package starlingtest.
//
// # Starting and stopping
//
// [Create] makes an account and returns its recovery phrase, and [Open] opens the profile from then on (ExampleCreate).
// [Config.WithLink] finds the cluster from a link or an invitation, and [ParseClusterFile] from its file.
//
// [Client.Run] connects to the cluster, and owns every goroutine until its context ends. Call [Client.Close] after it has
// returned. Calls that only read or write the profile, such as Messages and Send, also work without Run. Those that wait for the
// cluster need it. A program that exits soon calls [Client.SyncToHeads] to fetch what is waiting, and [Client.Flush] before it ends.
// That also waits for the background work that is due, such as erasing keys. If it has only read, [Client.Maintain] is enough.
//
// # Sending
//
// [Client.Send] stores a message in the outbox and returns. Run delivers it, also after a restart, and [Client.Wait] waits until
// it is stored, delivered or read (ExampleClient_Send). An [Outgoing] can also be a reply or a poll. [Client.Schedule] sends later.
//
// [Client.Message] returns the handle that reacts to a message, edits, pins or deletes it, or votes (ExampleMessageHandle).
// All handles are plain values, and making one does no I/O.
//
// # Receiving and reading
//
// [Client.Events] reports each change once it is on disk (ExampleClient_Events). A program that must not miss one while it
// is stopped reads them with a [Consumer] instead (ExampleConsumer). Package bot builds on that.
//
// [Client.Conversations] lists the chats, [Client.Messages] returns their messages, and [Client.Search] finds some.
// [Client.Conversation] returns the handle that marks a chat as read, mutes it, or sets its timer (ExampleClient_Messages).
//
// # Files
//
// Put a [File] in [Outgoing.Files]. The recipient gets an [Attachment], which [Client.OpenAttachment] and
// [Client.SaveAttachment] download (ExampleClient_OpenAttachment). [Config.DownloadSize] downloads files as they arrive.
//
// # Contacts
//
// [Client.ResolvePeer] turns an ID, a share link, a name or a @username into an account, and [Client.AddContact] approves it.
// A stranger's first message is one of [Client.Requests]. [Client.Contact] returns the handle that accepts, blocks or
// verifies an account (ExampleClient_Requests). [Client.Username] claims a name, and [Client.Invite] invites somebody to
// the cluster.
//
// # Groups
//
// [Client.CreateGroup] makes a group, and [Client.Group] returns the handle that adds and removes members, makes links and
// leaves (ExampleClient_CreateGroup). An invitee calls [GroupHandle.Accept], and the holder of a link [Client.JoinGroup].
// Send and Messages take a group as they take an account.
//
// # Devices
//
// A new device calls [Join], and one of the account passes its invitation to [Client.LinkDevice] (ExampleJoin).
// [Client.Devices] lists them, and [DeviceHandle.Revoke] removes one.
//
// [Restore] adds a device with the recovery phrase, once another device has approved it. If all others are lost, it recovers the
// account instead, and the messages return only if [Client.Backup] was on (ExampleRestore). [SetPassword], [Export], [Import]
// and [Repair] work on a profile's files.
//
// # Calls
//
// [Client.StartCall] and [Client.IncomingCall] return a [Call]. Package callio connects its audio and video to files.
//
// # Errors
//
// Test errors with errors.Is against [ErrNotFound] and its siblings, which the docs abbreviate as NotFound and so on. Any call
// may also return its context's error or one of the local store: Limited (the disk is full), Corrupt or Internal. Changes that
// it committed before the error remain.
//
// [ErrOverloaded], [ErrMailboxUnavailable] and [ErrNotAdmitted] say why the cluster did not serve a call. [IsBusy] and
// [IsDiskFull] concern the local profile.
//
// # Terms
//
// The documents are the contacts, settings and marks of conversations that an account's devices share. A mailbox holds the mail
// of an account or a group on the nodes. A generation is a version of their keys. docs/internals/vocabulary.md has all terms.
package client
