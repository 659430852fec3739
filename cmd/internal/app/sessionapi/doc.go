// Package sessionapi defines the JSON documents of sessionctl and converts the client's types to them.
// Commands print these documents, the daemon returns them and the schemas describe them, so a script sees the
// same fields through every interface.
//
// The fields are a compatibility promise: they may be added, but never changed or removed. A document is
// written as one line with "v" and "kind" before its fields (cli.WriteJSON); the comment of each type names
// its kind. Times are Unix milliseconds, or null if unset; fields that end in _ms and _s are durations. IDs
// are text as package ident prints them. Lists are never null. Package cli defines the documents for errors
// and versions, which swarmd shares.
//
// The package does no I/O and imports no other part of the commands.
package sessionapi
