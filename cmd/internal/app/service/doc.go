// Package service implements the operations that the command line, the daemon and the user interfaces share.
//
// An operation is a method of [Service] that takes a request of package sessionapi and returns a typed
// result. It resolves names, finds mentions, strips picture metadata and fetches link previews, so every
// interface gets the same results and warnings. It never prints, prompts or exits: warnings, progress and
// confirmations go to the caller's [UI], and files are opened through the caller's process.Process.
//
// [Methods] lists the operations that programs can call by name. The JSON schemas, docs/reference/api.md, the JSON
// output of the command line and the access checks for tokens are all derived from that table.
//
// A command uses a Service for one operation, shows the result and then calls [Service.Finish]. A user
// interface uses [Service.Interactive], which never waits for the cluster to read.
package service
