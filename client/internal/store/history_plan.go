package store

import (
	"encoding/binary"
	"slices"

	"github.com/ncruces/go-sqlite3"

	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
)

// An outgoing history is planned once. Each chunk is a list of references to rows, so that an interrupted
// sender resumes with the same chunks even if the store has changed.

// RefKind is the type of a Ref.
type RefKind uint8

const (
	RefMessage RefKind = 1 // Seq
	RefPeer    RefKind = 2 // Account
	RefChanges RefKind = 3 // the changes and reactions of message ID by Account
	RefFile    RefKind = 4 // Size bytes of the sealed File, from At on
	RefDraft   RefKind = 5 // the draft of the conversation with Account, which may be a group's ID
	RefOffers  RefKind = 6 // the usernames that Account offers
	RefPart    RefKind = 7 // like RefChanges, but only Part of Parts
	RefName    RefKind = 8 // the names of Account, without the rest of RefPeer

	// These refer to no content, so a device may get them whatever its history limit.
	RefDeletions RefKind = 9  // the deletions of message ID by Account
	RefDraftEnd  RefKind = 10 // the end of the drafts that the one of RefDraft has replaced
)

// Ref identifies an item of the store to include in a history.
type Ref struct {
	Kind        RefKind
	Seq         int64
	Account     ident.AccountID
	ID          ident.MessageID
	File        FileID
	At          int64
	Part, Parts uint16
	Size        int // bytes; except for a file, an estimate that is not stored
}

// encodeRefs encodes the refs column: kind u8, then seq u64; account 33; message ID 16 and account 33, which
// part u16 and parts u16 may follow; or file 16, at u64 and size u32.
func encodeRefs(refs []Ref) (out []byte) {
	for _, r := range refs {
		out = append(out, byte(r.Kind))
		switch r.Kind {
		case RefMessage:
			out = binary.BigEndian.AppendUint64(out, uint64(r.Seq))
		case RefPeer, RefDraft, RefOffers, RefName, RefDraftEnd:
			out = append(out, r.Account[:]...)
		case RefChanges, RefDeletions:
			out = append(append(out, r.ID[:]...), r.Account[:]...)
		case RefPart:
			out = append(append(out, r.ID[:]...), r.Account[:]...)
			out = binary.BigEndian.AppendUint16(out, r.Part)
			out = binary.BigEndian.AppendUint16(out, r.Parts)
		case RefFile:
			out = binary.BigEndian.AppendUint64(append(out, r.File[:]...), uint64(r.At))
			out = binary.BigEndian.AppendUint32(out, uint32(r.Size))
		}
	}
	return out
}

var refSizes = map[RefKind]int{RefMessage: 8, RefPeer: 33, RefChanges: 16 + 33, RefFile: 16 + 8 + 4, RefDraft: 33,
	RefOffers: 33, RefPart: 16 + 33 + 2 + 2, RefName: 33, RefDeletions: 16 + 33, RefDraftEnd: 33}

func decodeRefs(b []byte) (out []Ref, err error) {
	bad := fault.New(fault.Corrupt, "read history plan", "malformed")
	for len(b) > 0 {
		r := Ref{Kind: RefKind(b[0])}
		n := refSizes[r.Kind]
		if n == 0 || len(b) < 1+n {
			return nil, bad
		}
		p := b[1 : 1+n]
		switch r.Kind {
		case RefMessage:
			r.Seq = int64(binary.BigEndian.Uint64(p))
		case RefPeer, RefDraft, RefOffers, RefName, RefDraftEnd:
			copy(r.Account[:], p)
		case RefChanges, RefDeletions:
			copy(r.ID[:], p)
			copy(r.Account[:], p[16:])
		case RefPart:
			copy(r.ID[:], p)
			copy(r.Account[:], p[16:])
			r.Part, r.Parts = binary.BigEndian.Uint16(p[49:]), binary.BigEndian.Uint16(p[51:])
		case RefFile:
			copy(r.File[:], p)
			r.At, r.Size = int64(binary.BigEndian.Uint64(p[16:])), int(binary.BigEndian.Uint32(p[24:]))
		}
		out, b = append(out, r), b[1+n:]
	}
	return out, nil
}

// recentOfEach is how many messages of each conversation are sent before any older ones.
const recentOfEach = 20

// PlanHistory returns everything that a new device lacks, in sending order: the names of accounts, the newest message of each
// conversation, the next few of each, the peers, drafts and offers of usernames, and then the rest, newest first.
// conversations is their number, and top is the largest seq.
func (tx *Tx) PlanHistory() (refs []Ref, messages, conversations int, top int64) {
	changed, peers := tx.changedMessages(), tx.PlanExtras(0)
	var newest, older []Ref
	var recent [][]Ref         // per conversation, without its newest message
	places := map[string]int{} // index in recent
	tx.Query("SELECT seq, id, sender, length(body), conversation FROM messages ORDER BY seq DESC", nil,
		func(s *sqlite3.Stmt) bool {
			r := Ref{Kind: RefMessage, Seq: s.ColumnInt64(0), Size: s.ColumnInt(3) + 200}
			copy(r.ID[:], s.ColumnRawBlob(1))
			copy(r.Account[:], s.ColumnRawBlob(2))
			switch i, known := places[string(s.ColumnRawText(4))]; {
			case !known:
				places[s.ColumnText(4)], newest, recent = len(recent), append(newest, r), append(recent, nil)
			case 1+len(recent[i]) < recentOfEach:
				recent[i] = append(recent[i], r)
			default:
				older = append(older, r)
			}
			messages, top = messages+1, max(top, r.Seq)
			return true
		})
	refs = make([]Ref, 0, messages+len(peers)+len(changed))
	for _, part := range slices.Concat([][]Ref{tx.planNames(), newest}, recent, [][]Ref{peers, older}) {
		for _, r := range part {
			refs = append(refs, r)
			key := changedKey{r.ID, r.Account}
			if size, ok := changed[key]; ok && r.Kind == RefMessage {
				refs = append(refs, Ref{Kind: RefChanges, ID: r.ID, Account: r.Account, Size: size})
				delete(changed, key)
			}
		}
	}
	for key, size := range changed { // their messages are deleted or have not arrived
		refs = append(refs, Ref{Kind: RefChanges, ID: key.id, Account: key.author, Size: size})
	}
	return refs, messages, len(newest), top
}

type changedKey struct {
	id     ident.MessageID
	author ident.AccountID
}

// changedMessages returns the messages that have changes or reactions, with the estimated size of those.
func (tx *Tx) changedMessages() map[changedKey]int {
	out := map[changedKey]int{}
	for _, sql := range []string{
		"SELECT message, author, sum(length(body) + 200) FROM changes GROUP BY message, author",
		"SELECT message, author, count(*) * 260 FROM reactions GROUP BY message, author",
	} {
		tx.Query(sql, nil, func(s *sqlite3.Stmt) bool {
			var k changedKey
			copy(k.id[:], s.ColumnRawBlob(0))
			copy(k.author[:], s.ColumnRawBlob(1))
			out[k] += s.ColumnInt(2)
			return true
		})
	}
	return out
}

// planNames exists because a peer's certificates are many times as large as its name, and take long to verify.
func (tx *Tx) planNames() (refs []Ref) {
	tx.Query("SELECT account, sum(size) FROM (SELECT account, approved, octet_length(name) + 100 AS size FROM peers WHERE name <> '' "+
		"UNION ALL SELECT account, 0, octet_length(name) + 100 FROM group_names) GROUP BY account ORDER BY max(approved) DESC, account", nil,
		func(s *sqlite3.Stmt) bool {
			r := Ref{Kind: RefName, Size: s.ColumnInt(1)}
			copy(r.Account[:], s.ColumnRawBlob(0))
			refs = append(refs, r)
			return true
		})
	return refs
}

func (tx *Tx) planPeers() (refs []Ref) {
	tx.Query("SELECT account, coalesce(length(chain), 0) + length(name) + coalesce(length(picture) + 100, 0) "+
		"FROM peers LEFT JOIN pictures USING (account) ORDER BY account", nil,
		func(s *sqlite3.Stmt) bool {
			r := Ref{Kind: RefPeer, Size: s.ColumnInt(1) + 100}
			copy(r.Account[:], s.ColumnRawBlob(0))
			refs = append(refs, r)
			return true
		})
	return refs
}

func (tx *Tx) planDrafts(since unixms.Time) (refs []Ref) {
	tx.Query("SELECT unhex(conversation), octet_length(text) FROM drafts WHERE changed_at >= ?", []any{since},
		func(s *sqlite3.Stmt) bool {
			r := Ref{Kind: RefDraft, Size: s.ColumnInt(1) + 100}
			copy(r.Account[:], s.ColumnRawBlob(0))
			refs = append(refs, r)
			return true
		})
	return refs
}

func (tx *Tx) planOffers() (refs []Ref) {
	tx.Query("SELECT sender, count(*) * 200 FROM name_offers GROUP BY sender", nil, func(s *sqlite3.Stmt) bool {
		r := Ref{Kind: RefOffers, Size: s.ColumnInt(1)}
		copy(r.Account[:], s.ColumnRawBlob(0))
		refs = append(refs, r)
		return true
	})
	return refs
}
