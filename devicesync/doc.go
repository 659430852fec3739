// Package devicesync implements the documents that all devices of an account share (profile, contacts,
// conversations, groups, settings and names) and their merge. It exists for Starling's own commands, and has no stable API;
// applications use package client.
//
// A Replica is one device's copy. Local changes (Set, Remove, Raise, Exceed, Add, Discard) are dirty until
// their delta is stored: Delta encodes them and Acked marks them as stored. MergeDelta and MergeSnapshot apply
// other devices' changes. The merge is commutative, associative and idempotent, so replicas that saw the same
// entries in any order are equal, and removals persist. Changed returns the rows to write to disk, and Load
// reads them back.
//
// The package is pure: time is an argument in Unix milliseconds, and it neither encrypts nor sends. Device
// lists, linking and encryption are in internal/account. Formats and merge rules: docs/internals/formats/devices.md,
// section 7.
package devicesync
