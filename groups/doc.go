// Package groups implements the members' side of closed groups: an ordered log of signed, encrypted commits
// that every member verifies and applies to the same state, and the messages between members. It exists for
// Starling's own commands, and has no stable API; applications use package client.
//
// A State is one account's secret state of one group. Create makes a group. Enter builds a device's state
// from the log, a key slot and EntryKeys. Propose turns a Change into a Proposal, a commit with its key slots,
// which is stored on the condition that the head of the log has not moved. The loser of that race applies the
// winner's commit and proposes the same Change again; Propose returns fault.Exists once nothing is left to
// do. Apply applies every commit, including one's own. A commit that violates the policy is void for all
// members. Seal and Open encrypt and decrypt messages.
//
// A removal starts a generation: fresh keys, encrypted to all remaining members. A removed member can decrypt
// nothing newer. An added member can decrypt the days that its slot grants and, with TakeHistory, those of
// earlier generations; it also learns who was a member before. A slot grants whole days, so an admin should
// start a generation instead of storing a Proposal that has OpensToday set.
//
// A self-join invitation, called a door in this API, admits its holder without an admin: the holder makes a
// commit with Join and then enters. Invitations bound to an account are of this kind, and so are the links of
// a public group.
//
// The package is pure: time is an argument and randomness an io.Reader, except where crypto/hpke draws its
// own. A State is not safe for concurrent use. After every call that changes it, the caller must write the
// output of Marshal to disk, encrypted, before acting on the result. Formats: docs/internals/formats/groups.md, section 11.
package groups
