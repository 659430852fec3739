// Package usernames looks up usernames and maintains those of the own account.
//
// The shared documents hold the intended state of each own name and the keys that may control its mailbox.
// An operation changes the documents first and then makes the name's record match them. Any device can
// therefore finish an interrupted operation, renew a name, replace the key that a revoked device knows, and
// repeat changes that a restored cluster has lost, all with the same code.
package usernames
