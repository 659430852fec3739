package store

import (
	"github.com/ncruces/go-sqlite3"

	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/private"
	"github.com/starling-swarm/starling/internal/unixms"
)

// Group is a closed group that this account knows as a member, former member or invitee.
type Group struct {
	ID    ident.GroupID
	Since unixms.Time // when this device learned of it
	Name  string      // as last known

	// sequence number in the group's mailbox up to which log, messages and notices were applied
	Cursor      envelope.Seq
	Tail        []byte       // the part that no second replica has confirmed: core.Unconfirmed
	HeadSeq     envelope.Seq // sequence number of the newest commit that was applied; 0: not known
	AdminCursor envelope.Seq // like Cursor, for notes and requests to the admins

	Membership []byte // the encoded membership.Record or, until it is first saved, the JSON of schema31
	Leaving    bool   // this device has announced a departure that no admin has committed yet
	Warning    string // a problem with the log or the mailbox; "": none
}

const groupColumns = "id, since, name, cursor, head_seq, admin_cursor, leaving, warning, tail, membership"

// schema31 replaces the columns and markers that described a membership by a record. Only package groupchat can decode
// them, so they are packed for it as JSON.
const schema31 = `
ALTER TABLE closed_groups RENAME TO old_groups;
CREATE TABLE closed_groups (
  id BLOB PRIMARY KEY, since INTEGER NOT NULL, name TEXT NOT NULL, cursor INTEGER NOT NULL, head_seq INTEGER NOT NULL,
  admin_cursor INTEGER NOT NULL, leaving INTEGER NOT NULL, warning TEXT NOT NULL, tail BLOB, membership BLOB
) WITHOUT ROWID;
INSERT INTO closed_groups SELECT id, since, name, cursor, head_seq, admin_cursor, leaving, warning, tail,
  CAST(json_object('Status', status, 'Invitation', hex(invitation), 'Keys', hex(keys), 'Request', hex(request),
    'Asked', asked, 'Past', past, 'Cause', cause,
    'Markers', json((SELECT json_group_object(kind, json_object('Due', due, 'Note', hex(note))) FROM group_errands
      WHERE grp = id AND kind IN ` + membershipMarkers + `))) AS BLOB)
  FROM old_groups;
DROP TABLE old_groups;
DELETE FROM group_errands WHERE kind IN ` + membershipMarkers + `;
`

const membershipMarkers = "('stay', 'found', 'reserve', 'asked', 'invitation', 'stranded', 'withdraw')"

func scanGroup(s *sqlite3.Stmt) (g Group) {
	copy(g.ID[:], s.ColumnRawBlob(0))
	g.Since, g.Name = timeOf(s, 1), s.ColumnText(2)
	g.Cursor, g.HeadSeq, g.AdminCursor = envelope.Seq(s.ColumnInt64(3)), envelope.Seq(s.ColumnInt64(4)),
		envelope.Seq(s.ColumnInt64(5))
	g.Leaving, g.Warning = s.ColumnBool(6), s.ColumnText(7)
	g.Tail, g.Membership = column(s, 8), column(s, 9)
	return g
}

// column returns a blob, nil for NULL.
func column(s *sqlite3.Stmt, i int) []byte {
	if s.ColumnType(i) == sqlite3.NULL {
		return nil
	}
	return s.ColumnBlob(i, nil)
}

// null returns NULL for nil.
func null(b []byte) any {
	if b == nil {
		return nil
	}
	return b
}

// Group returns one group.
func (tx *Tx) Group(id ident.GroupID) (g Group, ok bool) {
	tx.Query("SELECT "+groupColumns+" FROM closed_groups WHERE id = ?", []any{id[:]},
		func(s *sqlite3.Stmt) bool {
			g, ok = scanGroup(s), true
			return false
		})
	return g, ok
}

// GroupIDs returns all groups, newest first.
func (tx *Tx) GroupIDs() (out []ident.GroupID) {
	tx.Query("SELECT id FROM closed_groups ORDER BY since DESC, id", nil, func(s *sqlite3.Stmt) bool {
		out = append(out, ident.GroupID(s.ColumnRawBlob(0)))
		return true
	})
	return out
}

// SaveGroup writes a group.
func (tx *Tx) SaveGroup(g *Group) {
	tx.Exec("REPLACE INTO closed_groups ("+groupColumns+") VALUES (?,?,?,?,?,?,?,?,?,?)", g.ID[:], g.Since, g.Name,
		g.Cursor, g.HeadSeq, g.AdminCursor, g.Leaving, g.Warning, null(g.Tail), null(g.Membership))
}

// DropGroup deletes a group that the account was only invited to.
func (tx *Tx) DropGroup(id ident.GroupID) {
	tx.Exec("DELETE FROM closed_groups WHERE id = ?", id[:])
	tx.DropGroupTasks(id)
}

// GroupState returns the secret state of a group, nil if there is none.
func (tx *Tx) GroupState(id ident.GroupID) (state []byte) {
	tx.Query("SELECT state FROM group_states WHERE grp = ?", []any{id[:]}, func(s *sqlite3.Stmt) bool {
		state = s.ColumnBlob(0, nil)
		return false
	})
	return state
}

// SaveGroupState writes the secret state of a group; nil erases it.
func (tx *Tx) SaveGroupState(id ident.GroupID, state []byte) {
	if state == nil {
		tx.Exec("DELETE FROM group_states WHERE grp = ?", id[:])
		return
	}
	tx.Exec("INSERT INTO group_states (grp, state) VALUES (?, ?) ON CONFLICT (grp) DO UPDATE "+
		"SET state = excluded.state", id[:], state)
}

// GroupChange is a pending change that this device requested for a group.
type GroupChange struct {
	N     int64
	Group ident.GroupID
	Want  []byte // the change, as package groupchat encodes it
	Since unixms.Time
	Tried [32]byte // hash of the commit that may have been sent for it; zero: none
	Cause string   // why the last attempt failed
}

// AddGroupChange appends a change and sets its N.
func (tx *Tx) AddGroupChange(ch *GroupChange) {
	tx.Exec("INSERT INTO group_changes (grp, want, since) VALUES (?,?,?)", ch.Group[:], ch.Want, ch.Since)
	ch.N = tx.db.conn.LastInsertRowID()
}

// GroupChanges returns a group's pending changes, oldest first.
func (tx *Tx) GroupChanges(id ident.GroupID) (out []GroupChange) {
	tx.Query("SELECT n, grp, want, since, tried, cause FROM group_changes WHERE grp = ? ORDER BY n",
		[]any{id[:]}, func(s *sqlite3.Stmt) bool {
			ch := GroupChange{N: s.ColumnInt64(0), Group: ident.GroupID(s.ColumnRawBlob(1)),
				Want: s.ColumnBlob(2, nil), Since: timeOf(s, 3), Cause: s.ColumnText(5)}
			copy(ch.Tried[:], s.ColumnRawBlob(4))
			out = append(out, ch)
			return true
		})
	return out
}

// SaveGroupChange stores the outcome of an attempt at a change.
func (tx *Tx) SaveGroupChange(ch *GroupChange) {
	tx.Exec("UPDATE group_changes SET want = ?, tried = ?, cause = ? WHERE n = ?", ch.Want,
		ch.Tried[:], ch.Cause, ch.N)
}

// DropGroupChange deletes a change and reports whether it existed.
func (tx *Tx) DropGroupChange(n int64) bool {
	return tx.Exec("DELETE FROM group_changes WHERE n = ?", n) > 0
}

// CountGroupChanges returns the number of pending changes in all groups.
func (tx *Tx) CountGroupChanges() (n int) {
	tx.Query("SELECT count(*) FROM group_changes", nil, func(s *sqlite3.Stmt) bool {
		n = s.ColumnInt(0)
		return false
	})
	return n
}

// CountGroupDeliveries returns the number of unacknowledged deliveries to a group.
func (tx *Tx) CountGroupDeliveries(id ident.GroupID) int {
	return tx.CountDeliveriesTo(id.Key(), Held)
}

const redirect = "UPDATE outbox SET peer = ?, sealed = NULL WHERE " + unacked

// RedirectGroupDeliveries addresses the unacknowledged messages for one group to another.
func (tx *Tx) RedirectGroupDeliveries(from, to ident.GroupID) {
	tx.Exec(redirect+" AND peer = ? AND kind = ?", to[:], from[:], int(DeliveryGroup))
}

// RedirectGroupDelivery is RedirectGroupDeliveries for one delivery.
func (tx *Tx) RedirectGroupDelivery(id int64, to ident.GroupID) {
	tx.Exec(redirect+" AND leg = ?", to[:], id)
}

// Redirected reports whether a delivery was addressed to another group after it was read.
func (tx *Tx) Redirected(delivery Delivery) (redirected bool) {
	if delivery.Kind != DeliveryGroup {
		return false
	}
	tx.Query("SELECT 1 FROM outbox WHERE leg = ? AND peer != ?", []any{delivery.ID, delivery.Peer[:]}, func(*sqlite3.Stmt) bool {
		redirected = true
		return false
	})
	return redirected
}

// GroupAsk is a request to a group's admins. Package groupchat defines the kinds.
type GroupAsk struct {
	N       int64
	Group   ident.GroupID
	Kind    string
	Account ident.AccountID // the requester, if known
	Body    []byte
	At      unixms.Time
	Held    bool // it awaits an admin's approval
}

// AddGroupAsk stores a request and reports whether it is new.
func (tx *Tx) AddGroupAsk(a *GroupAsk) bool {
	n := tx.Exec("INSERT INTO group_asks (grp, kind, account, body, at, held) VALUES (?,?,?,?,?,?) "+
		"ON CONFLICT DO NOTHING",
		a.Group[:], a.Kind, a.Account[:], a.Body, a.At, a.Held)
	a.N = tx.db.conn.LastInsertRowID()
	return n == 1
}

// GroupAsks returns the requests to a group's admins, oldest first.
func (tx *Tx) GroupAsks(id ident.GroupID) (out []GroupAsk) {
	tx.Query("SELECT n, grp, kind, account, body, at, held FROM group_asks WHERE grp = ? ORDER BY n",
		[]any{id[:]}, func(s *sqlite3.Stmt) bool {
			a := GroupAsk{N: s.ColumnInt64(0), Group: ident.GroupID(s.ColumnRawBlob(1)),
				Kind: s.ColumnText(2),
				Body: s.ColumnBlob(4, nil), At: timeOf(s, 5), Held: s.ColumnBool(6)}
			copy(a.Account[:], s.ColumnRawBlob(3))
			out = append(out, a)
			return true
		})
	return out
}

// SaveGroupAsk updates a request's Account and Held.
func (tx *Tx) SaveGroupAsk(a *GroupAsk) {
	tx.Exec("UPDATE group_asks SET account = ?, held = ? WHERE n = ?", a.Account[:], a.Held, a.N)
}

// DropGroupAsk deletes a request.
func (tx *Tx) DropGroupAsk(n int64) { tx.Exec("DELETE FROM group_asks WHERE n = ?", n) }

// DropGroupWork deletes a group's requests and link seeds when the account is no longer a member.
func (tx *Tx) DropGroupWork(id ident.GroupID) {
	tx.Exec("DELETE FROM group_asks WHERE grp = ?", id[:])
	tx.Exec("DELETE FROM group_links WHERE grp = ?", id[:])
	tx.DropKeptCommits(id, 0)
}

// GroupLink is the secret of an invitation that this device made.
type GroupLink struct {
	Serial uint64
	Seed   private.Key
	Pin    []byte // the link's 16-byte pin once the invitation is published; nil before
}

// AddGroupLink stores the seed of an invitation.
func (tx *Tx) AddGroupLink(id ident.GroupID, l GroupLink) {
	seed := l.Seed.Reveal()
	tx.Exec("INSERT INTO group_links (grp, serial, seed, pin) VALUES (?,?,?,?) ON CONFLICT DO NOTHING", id[:],
		l.Serial, seed[:], null(l.Pin))
}

// PinGroupLink stores a link's pin and reports whether the link still exists.
func (tx *Tx) PinGroupLink(id ident.GroupID, serial uint64, pin [16]byte) bool {
	return tx.Exec("UPDATE group_links SET pin = ? WHERE grp = ? AND serial = ?", pin[:], id[:], serial) > 0
}

// GroupLinks returns the seeds of a group's invitations.
func (tx *Tx) GroupLinks(id ident.GroupID) (out []GroupLink) {
	tx.Query("SELECT serial, seed, pin FROM group_links WHERE grp = ? ORDER BY serial", []any{id[:]},
		func(s *sqlite3.Stmt) bool {
			var seed [private.Size]byte
			copy(seed[:], s.ColumnRawBlob(1))
			l := GroupLink{Serial: uint64(s.ColumnInt64(0)), Seed: private.KeyOf(seed), Pin: column(s, 2)}
			out = append(out, l)
			return true
		})
	return out
}

// DropGroupLink deletes the seed of an invitation that ended.
func (tx *Tx) DropGroupLink(id ident.GroupID, serial uint64) {
	tx.Exec("DELETE FROM group_links WHERE grp = ? AND serial = ?", id[:], serial)
}
