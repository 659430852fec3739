// Package membership decides whether an account is in a group, and what a device has to do about it.
//
// Nothing stores a status. Each device keeps a Record of facts about the group:
//
//   - the Term, which is the account's latest membership;
//   - Offers, the invitations that the account has received;
//   - Attempts to join or rejoin, with their keys, so that any device can finish one.
//
// The log, the inbox and the user only add facts, and devices exchange records. Merge is commutative, associative and
// idempotent, so the order of arrival does not matter. Derive computes the status from a record and the few facts
// that are Local to a device, and Next the actions that are due.
//
// A join goes through these steps:
//
//  1. Receive adds an invitation. The status is Invited. A link skips this step.
//  2. The user accepts, or Next says to Accept. Begin adds an attempt, and the status is Waiting.
//  3. Next says to SelfJoin if the invitation allows that. Otherwise, or after NeedAdmin, it says to Request.
//  4. The log admits the attempt's keys, and Grant opens a term. The status is Joined on a device that has the
//     group's keys. On the others it is Returning, and Next says to SeekKeys.
//
// An attempt can also Fail, or the user can Decline it. A declined attempt may be granted anyway, so Next says to
// Withdraw its request, to Look for its admission, and then to Leave.
//
// The package is pure, and time is an argument. Encodings: docs/internals/formats/groups.md, section 11.8.
package membership
