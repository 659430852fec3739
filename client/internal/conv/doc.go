// Package conv stores conversations and applies changes to them in any order of arrival: texts, edits,
// reactions, deletions, pins, timers, drafts and group notices.
//
// A change is stored under its message's author and ID, and applied once both are present; see
// docs/internals/formats/profile.md, section 10.3. The package owns the rows of messages, changes, reactions and
// drafts, and runs the timers of disappearing messages. It needs no lock, because it only works inside transactions.
package conv
