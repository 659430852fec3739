package store

import (
	"github.com/ncruces/go-sqlite3"

	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/private"
	"github.com/starling-swarm/starling/internal/unixms"
)

// Peer is the stored state of another account.
type Peer struct {
	Account   ident.AccountID
	Approved  bool
	Named     bool
	Name      string
	NameAt    unixms.Time
	Chain     []byte
	CertsHead envelope.Seq
	KnowsG    ident.Generation
	FloorG    ident.Generation
	FloorDay  uint32
	Record    []byte
	ToldAt    unixms.Time

	LoggedG     ident.Generation // the newest generation of Chain that their certificate log has shown
	CheckedAt   unixms.Time      // when two replicas last showed the end of that log
	UncheckedAt unixms.Time      // when the newest mail was stored that awaits a read of it

	Before      []byte
	ContestedAt unixms.Time

	Access      private.Key // seed of the access key that they issued; zero: none
	AccessSince unixms.Time
}

// schema32 adds what is needed to tell which generations of an account still count. No pinned chain is taken to be
// from the log, so the next read of the log corrects it.
const schema32 = `
ALTER TABLE peers ADD COLUMN logged_g INTEGER NOT NULL DEFAULT 0;
ALTER TABLE peers ADD COLUMN checked_at INTEGER NOT NULL DEFAULT 0;
ALTER TABLE peers ADD COLUMN unchecked_at INTEGER NOT NULL DEFAULT 0;
ALTER TABLE claims ADD COLUMN id BLOB;
ALTER TABLE outbox ADD COLUMN sender_g INTEGER NOT NULL DEFAULT 0;
`

const peerColumns = "account, approved, named, name, name_at, chain, certs_head, knows_g, floor_g, " +
	"floor_day, record, told_at, before, contested_at, access, access_since, logged_g, checked_at, unchecked_at"

func scanPeer(s *sqlite3.Stmt) (p Peer) {
	copy(p.Account[:], s.ColumnRawBlob(0))
	p.Approved, p.Named, p.Name, p.NameAt = s.ColumnBool(1), s.ColumnBool(2), s.ColumnText(3),
		timeOf(s, 4)
	p.Chain, p.CertsHead = s.ColumnBlob(5, nil), envelope.Seq(s.ColumnInt64(6))
	p.KnowsG, p.FloorG, p.FloorDay = ident.Generation(s.ColumnInt64(7)), ident.Generation(s.ColumnInt64(8)),
		uint32(s.ColumnInt64(9))
	p.Record, p.ToldAt = s.ColumnBlob(10, nil), timeOf(s, 11)
	p.Before, p.ContestedAt = s.ColumnBlob(12, nil), timeOf(s, 13)
	if b := s.ColumnRawBlob(14); len(b) == private.Size {
		p.Access = private.KeyOf([private.Size]byte(b))
	}
	p.AccessSince = timeOf(s, 15)
	p.LoggedG, p.CheckedAt, p.UncheckedAt = ident.Generation(s.ColumnInt64(16)), timeOf(s, 17), timeOf(s, 18)
	return p
}

// Peer returns the stored state of an account, or a zero Peer with its ID if there is none.
func (tx *Tx) Peer(a ident.AccountID) (p Peer) {
	p.Account = a
	tx.Query("SELECT "+peerColumns+" FROM peers WHERE account = ?", []any{a[:]}, func(s *sqlite3.Stmt) bool {
		p = scanPeer(s)
		return false
	})
	return p
}

// Peers returns all stored peers.
func (tx *Tx) Peers() (out []Peer) {
	tx.Query("SELECT "+peerColumns+" FROM peers ORDER BY account", nil, func(s *sqlite3.Stmt) bool {
		out = append(out, scanPeer(s))
		return true
	})
	return out
}

// SavePeer writes p.
func (tx *Tx) SavePeer(p *Peer) {
	blob := func(b []byte) any {
		if len(b) == 0 {
			return nil
		}
		return b
	}
	var access any
	if !p.Access.IsZero() {
		seed := p.Access.Reveal()
		access = seed[:]
	}
	tx.Exec("INSERT INTO peers ("+peerColumns+
		") VALUES (?,?,?,?,?,?,?,?,?,?,?,?,?,?,?,?,?,?,?) ON CONFLICT (account) DO UPDATE SET "+
		"approved = excluded.approved, named = excluded.named, name = excluded.name, "+
		"name_at = excluded.name_at, chain = excluded.chain, certs_head = excluded.certs_head, "+
		"knows_g = excluded.knows_g, floor_g = excluded.floor_g, floor_day = excluded.floor_day, "+
		"record = excluded.record, told_at = excluded.told_at, before = excluded.before, "+
		"contested_at = excluded.contested_at, access = excluded.access, "+
		"access_since = excluded.access_since, logged_g = excluded.logged_g, "+
		"checked_at = excluded.checked_at, unchecked_at = excluded.unchecked_at",
		p.Account[:], p.Approved, p.Named, p.Name, p.NameAt, blob(p.Chain), p.CertsHead, p.KnowsG, p.FloorG,
		p.FloorDay, blob(p.Record), p.ToldAt, blob(p.Before), p.ContestedAt,
		access, p.AccessSince, p.LoggedG, p.CheckedAt, p.UncheckedAt)
}

// Picture returns an account's profile picture, or nil if it has none, and when it was set or removed.
func (tx *Tx) Picture(a ident.AccountID) (picture []byte, at unixms.Time) {
	tx.Query("SELECT picture, at FROM pictures WHERE account = ?", []any{a[:]}, func(s *sqlite3.Stmt) bool {
		picture, at = s.ColumnBlob(0, nil), unixms.Time(s.ColumnInt64(1))
		return false
	})
	return picture, at
}

// SetPicture stores an account's picture as of a time, empty if it has none, and reports whether it was
// newer.
func (tx *Tx) SetPicture(a ident.AccountID, picture []byte, at unixms.Time) bool {
	if len(picture) == 0 {
		return tx.Exec("UPDATE pictures SET picture = x'', at = ? WHERE account = ? AND at < ?", at, a[:], at) == 1
	}
	return tx.Exec("INSERT INTO pictures (account, picture, at) VALUES (?, ?, ?) ON CONFLICT (account) DO UPDATE "+
		"SET picture = excluded.picture, at = excluded.at WHERE at < excluded.at", a[:], picture, at) == 1
}

// PeerEvent is a security-relevant change of an account.
type PeerEvent struct {
	Kind string
	G    ident.Generation
	At   unixms.Time
}

// AddPeerEvent records e once.
func (tx *Tx) AddPeerEvent(a ident.AccountID, e PeerEvent) bool {
	return tx.Exec("INSERT INTO peer_events (account, kind, g, at) VALUES (?,?,?,?) ON CONFLICT DO NOTHING",
		a[:], e.Kind, e.G, e.At) == 1
}

// PeerEvents returns an account's events, oldest first.
func (tx *Tx) PeerEvents(a ident.AccountID) (out []PeerEvent) {
	tx.Query("SELECT kind, g, at FROM peer_events WHERE account = ? ORDER BY g", []any{a[:]},
		func(s *sqlite3.Stmt) bool {
			out = append(out, PeerEvent{Kind: s.ColumnText(0), G: ident.Generation(s.ColumnInt64(1)),
				At: timeOf(s, 2)})
			return true
		})
	return out
}

// CertRefresh is an account whose certificates must be refetched, with any contest received for a recovery
// that was not yet known.
type CertRefresh struct {
	Account  ident.AccountID
	Contest  []byte
	StoredAt unixms.Time
}

// AddCertRefresh stores l. A nil contest does not replace a stored one.
func (tx *Tx) AddCertRefresh(l CertRefresh) {
	var contest any
	if l.Contest != nil {
		contest = l.Contest
	}
	tx.Exec("INSERT INTO looks (account, contest, stored_at) VALUES (?,?,?) ON CONFLICT (account) "+
		"DO UPDATE SET contest = coalesce(excluded.contest, contest), stored_at = max(excluded.stored_at, "+
		"stored_at)",
		l.Account[:], contest, l.StoredAt)
}

// CertRefreshes returns all pending certificate refreshes.
func (tx *Tx) CertRefreshes() []CertRefresh { return tx.certRefreshes("ORDER BY account") }

// CertRefresh returns an account's pending certificate refresh, or zero.
func (tx *Tx) CertRefresh(a ident.AccountID) CertRefresh {
	if found := tx.certRefreshes("WHERE account = ?", a[:]); len(found) > 0 {
		return found[0]
	}
	return CertRefresh{}
}

func (tx *Tx) certRefreshes(clause string, args ...any) (out []CertRefresh) {
	tx.Query("SELECT account, contest, stored_at FROM looks "+clause, args,
		func(s *sqlite3.Stmt) bool {
			l := CertRefresh{StoredAt: timeOf(s, 2)}
			copy(l.Account[:], s.ColumnRawBlob(0))
			if b := s.ColumnBlob(1, nil); len(b) > 0 {
				l.Contest = b
			}
			out = append(out, l)
			return true
		})
	return out
}

// DropCertRefresh deletes an account's pending certificate refresh.
func (tx *Tx) DropCertRefresh(a ident.AccountID) {
	tx.Exec("DELETE FROM looks WHERE account = ?", a[:])
}

// LastMessageAt returns when a conversation's newest message was received or written, or 0 if there is none.
func (tx *Tx) LastMessageAt(conversation string) (at unixms.Time) {
	tx.Query("SELECT coalesce(max(received_at), 0) FROM messages WHERE conversation = ?", []any{conversation},
		func(s *sqlite3.Stmt) bool {
			at = timeOf(s, 0)
			return false
		})
	return at
}
