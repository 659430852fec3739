package histories

import (
	"crypto/sha256"
	"encoding/binary"

	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/devicesync/history"
)

// A chunk holds about 400 reactions, and a poll in a large group has more. They are then divided into parts by a hash,
// so that a reaction that arrives during the transfer moves no other into a part that was already sent.

// maxParts is the number of parts at which dividing ends. Of over 25,000 reactions to a message, some are left out.
const maxParts = 64

// packChanges adds the changes and reactions that r refers to, and reports whether they fit. The changes are in part 0.
func packChanges(tx *store.Tx, p *history.Packer, r store.Ref) bool {
	for _, ch := range tx.Changes(r.ID, r.Account) {
		if r.Part == 0 && ch.Kind != store.ChangeAcceptedPin && !p.Change(historyChange(ch)) {
			return false
		}
	}
	for _, re := range tx.AllReactions(r.ID, r.Account) {
		if !inPart(re, r) {
			continue
		}
		record := history.Reaction{Message: re.Message, Author: re.Author, From: re.Sender, Emoji: re.Emoji,
			Conversation: re.Conversation, At: re.At, ID: re.Change, Removed: re.Removed}
		if !p.Reaction(&record) {
			return false
		}
	}
	return true
}

func inPart(re store.Reaction, r store.Ref) bool {
	if r.Parts == 0 {
		return true
	}
	sum := sha256.Sum256(append(re.Sender[:], re.Emoji...))
	return binary.BigEndian.Uint16(sum[:])%r.Parts == r.Part
}

// packFirstPart halves r until it fits into the empty packer. It returns the part that it has added, and the others.
func packFirstPart(tx *store.Tx, p *history.Packer, r store.Ref) (first store.Ref, rest []store.Ref) {
	for !packChanges(tx, p, r) && r.Parts < maxParts {
		p.Cut(0)
		r.Kind = store.RefPart
		r.Parts = 2 * max(r.Parts, 1)
		other := r
		other.Part += r.Parts / 2
		rest = append(rest, other)
	}
	return r, rest
}

// appendChanges appends the records of all parts of r.
func appendChanges(records []byte, tx *store.Tx, r store.Ref) []byte {
	p := history.NewPacker(history.MaxRecords)
	_, rest := packFirstPart(tx, p, r)
	records = append(records, p.Bytes()...)
	for _, part := range rest {
		records = appendChanges(records, tx, part)
	}
	return records
}

// divideChanges replaces each reference to more changes than a chunk holds with its parts, so that a plan has the right
// number of chunks.
func divideChanges(refs []store.Ref) []store.Ref {
	out := make([]store.Ref, 0, len(refs))
	for _, r := range refs {
		if r.Kind != store.RefChanges || r.Size <= history.ChunkTarget {
			out = append(out, r)
			continue
		}
		parts := min(r.Size/history.ChunkTarget+1, maxParts)
		for i := range parts {
			out = append(out, store.Ref{Kind: store.RefPart, ID: r.ID, Account: r.Account, Size: r.Size / parts,
				Part: uint16(i), Parts: uint16(parts)})
		}
	}
	return out
}
