package client

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"maps"
	"slices"
)

// SharedState describes everything that the devices of an account must agree on, as one device has it. It maps a part,
// such as "messages", and a subject in it, such as one message, to a description for people. Subjects and descriptions
// may change between releases, so compare only states of the same one. They contain the account's private data.
//
// The parts are the shared documents ("profile", "contacts", "conversations", "groups", "settings", "names",
// "scheduled", "push", "deletions" and "invitations"), "devices", "drafts" and "messages". Messages count
// with their position, state, edits, reactions, votes and pins.
//
// The state leaves out what may differ for good: messages that are older than the 90 days in which devices repair each
// other, messages and drafts from before a current device was linked without history, the unread counts that these
// affect, notices, and everything that belongs to one device, such as its downloads and preferences.
type SharedState map[string]map[string]string

// Digest returns a short hash of s, which is equal on devices that agree.
func (s SharedState) Digest() string { return digestOf(s.Digests()) }

// Digests returns a short hash of each part.
func (s SharedState) Digests() map[string]string {
	digests := make(map[string]string, len(s))
	for part, subjects := range s {
		digests[part] = digestOf(subjects)
	}
	return digests
}

func digestOf(entries map[string]string) string { return formatDigest(sumOf(entries)) }

func formatDigest(sum uint64) string { return fmt.Sprintf("%016x", sum) }

// sumOf returns the sum of the fingerprints of entries. A sum, unlike a hash of all, can be computed in parts.
func sumOf(entries map[string]string) (sum uint64) {
	for key, value := range entries {
		sum += fingerprint(key, value)
	}
	return sum
}

func fingerprint(key, value string) uint64 {
	b := binary.BigEndian.AppendUint32(nil, uint32(len(key)))
	b = append(b, key...)
	b = append(b, value...)
	hash := sha256.Sum256(b)
	return binary.BigEndian.Uint64(hash[:])
}

// A Difference is a subject on which two devices disagree.
type Difference struct {
	Part, Subject string
	This, Other   string // the descriptions; "": the device lacks the subject
}

// Diff returns the differences between s and other, ordered by part and subject.
func (s SharedState) Diff(other SharedState) (differences []Difference) {
	for _, part := range keysOfBoth(s, other) {
		for _, subject := range keysOfBoth(s[part], other[part]) {
			d := Difference{Part: part, Subject: subject, This: s[part][subject], Other: other[part][subject]}
			if d.This != d.Other {
				differences = append(differences, d)
			}
		}
	}
	return differences
}

func keysOfBoth[V any](a, b map[string]V) []string {
	keys := slices.AppendSeq(slices.Collect(maps.Keys(a)), maps.Keys(b))
	slices.Sort(keys)
	return slices.Compact(keys)
}

// add appends an item to the description of a subject.
func (s SharedState) add(part, subject, format string, args ...any) {
	item := fmt.Sprintf(format, args...)
	if before := s[part][subject]; before != "" {
		item = before + ", " + item
	}
	s[part][subject] = item
}

// addIf is add for an item that is left out while it has its default.
func (s SharedState) addIf(set bool, part, subject, format string, args ...any) {
	if set {
		s.add(part, subject, format, args...)
	}
}
