package store

import (
	_ "embed"
	"fmt"
	"strings"

	"github.com/ncruces/go-sqlite3"
)

// schemaVersion is the version of the tables, kept in user_version. A newer one is refused.
const schemaVersion = 38

// schema creates and documents the tables of a new profile. Every change to it needs an equivalent migration.
//
//go:embed schema.sql
var schema string

// migrations[v] upgrades version v to v+1.
var migrations = []string{schema1, schema2, schema3, schema4, schema5, schema6, schema7, schema8,
	schema9, schema10, schema11, schema12, schema13, schema14, schema15, schema16, schema17, schema18,
	schema19, countsTable, messageTimes, schema22, schema23, schema24 + recordSums, schema25, schema26,
	schema27, schema28, schema29, schema30, schema31, schema32, schema33 + addFolded, schema34, schema35,
	schema36 + addGroupNames, schema37, digestSums}

const schema1 = `
CREATE TABLE meta (key TEXT PRIMARY KEY, value BLOB NOT NULL) WITHOUT ROWID;
CREATE TABLE messages (
  seq          INTEGER PRIMARY KEY AUTOINCREMENT,
  id           BLOB NOT NULL,
  sender       BLOB NOT NULL,
  conversation TEXT NOT NULL,
  mine         INTEGER NOT NULL,
  request      INTEGER NOT NULL,
  unverified   INTEGER NOT NULL,
  text         TEXT NOT NULL,
  body         BLOB NOT NULL,
  sent_at      INTEGER NOT NULL,
  received_at  INTEGER NOT NULL,
  edited       INTEGER NOT NULL DEFAULT 0,
  deleted      INTEGER NOT NULL DEFAULT 0,
  reply_to     BLOB,
  handed_out   INTEGER NOT NULL DEFAULT 0,
  state        INTEGER NOT NULL,
  cause        TEXT NOT NULL DEFAULT '',
  stored_at    INTEGER NOT NULL DEFAULT 0,
  delivered_at INTEGER NOT NULL DEFAULT 0,
  read_at      INTEGER NOT NULL DEFAULT 0,
  path         BLOB,
  replicas     INTEGER NOT NULL DEFAULT 0,
  mailbox_seq  INTEGER NOT NULL DEFAULT 0,
  expires_at   INTEGER NOT NULL DEFAULT 0,
  expire_after INTEGER NOT NULL DEFAULT 0,
  UNIQUE (id, sender)
);
CREATE INDEX messages_by_conversation ON messages (conversation, seq);
CREATE INDEX messages_of_strangers ON messages (sender) WHERE request = 1;
CREATE INDEX messages_to_hand_out ON messages (seq) WHERE mine = 0 AND handed_out = 0;
CREATE INDEX messages_by_mailbox ON messages (conversation, mailbox_seq) WHERE mine = 0;
CREATE INDEX messages_that_expire ON messages (expires_at) WHERE expires_at > 0;
CREATE VIRTUAL TABLE messages_text USING fts5 (text, content = 'messages', content_rowid = 'seq', tokenize = 'unicode61 remove_diacritics 2');
CREATE TRIGGER messages_text_insert AFTER INSERT ON messages BEGIN
  INSERT INTO messages_text (rowid, text) VALUES (new.seq, new.text);
END;
CREATE TRIGGER messages_text_update AFTER UPDATE OF text ON messages BEGIN
  INSERT INTO messages_text (messages_text, rowid, text) VALUES ('delete', old.seq, old.text);
  INSERT INTO messages_text (rowid, text) VALUES (new.seq, new.text);
END;
CREATE TRIGGER messages_text_delete AFTER DELETE ON messages BEGIN
  INSERT INTO messages_text (messages_text, rowid, text) VALUES ('delete', old.seq, old.text);
END;
CREATE TABLE reactions (
  message BLOB NOT NULL, author BLOB NOT NULL, sender BLOB NOT NULL, emoji TEXT NOT NULL,
  conversation TEXT NOT NULL, at INTEGER NOT NULL, change BLOB NOT NULL, removed INTEGER NOT NULL,
  PRIMARY KEY (message, author, sender, emoji)
) WITHOUT ROWID;
CREATE TABLE changes (
  message BLOB NOT NULL, author BLOB NOT NULL, kind INTEGER NOT NULL,
  conversation TEXT NOT NULL, at INTEGER NOT NULL, change BLOB NOT NULL, body BLOB NOT NULL, noted INTEGER NOT NULL,
  PRIMARY KEY (message, author, kind)
) WITHOUT ROWID;
CREATE TABLE drafts (conversation TEXT PRIMARY KEY, text TEXT NOT NULL, changed_at INTEGER NOT NULL) WITHOUT ROWID;
CREATE TABLE seen (sender BLOB NOT NULL, id BLOB NOT NULL, at INTEGER NOT NULL, PRIMARY KEY (sender, id)) WITHOUT ROWID;
CREATE TABLE outbox (
  leg       INTEGER PRIMARY KEY AUTOINCREMENT,
  kind      INTEGER NOT NULL,
  peer      BLOB NOT NULL,
  message   BLOB NOT NULL,
  sent_at   INTEGER NOT NULL,
  body      BLOB NOT NULL,
  sealed    BLOB,
  certs     INTEGER NOT NULL DEFAULT 0,
  due       INTEGER NOT NULL,
  attempts  INTEGER NOT NULL DEFAULT 0
);
CREATE TABLE peers (
  account    BLOB PRIMARY KEY,
  approved   INTEGER NOT NULL DEFAULT 0,
  named      INTEGER NOT NULL DEFAULT 0,
  name       TEXT NOT NULL DEFAULT '',
  name_at    INTEGER NOT NULL DEFAULT 0,
  chain      BLOB,
  certs_head INTEGER NOT NULL DEFAULT 0,
  knows_g    INTEGER NOT NULL DEFAULT 0,
  floor_g    INTEGER NOT NULL DEFAULT 0,
  floor_day  INTEGER NOT NULL DEFAULT 0,
  record     BLOB,
  told_at    INTEGER NOT NULL DEFAULT 0,
  before     BLOB,
  contested_at INTEGER NOT NULL DEFAULT 0
) WITHOUT ROWID;
CREATE TABLE peer_events (account BLOB NOT NULL, kind TEXT NOT NULL, g INTEGER NOT NULL, at INTEGER NOT NULL, PRIMARY KEY (account, kind, g)) WITHOUT ROWID;
CREATE TABLE documents (key BLOB PRIMARY KEY, value BLOB NOT NULL) WITHOUT ROWID;
CREATE TABLE deltas (seq INTEGER PRIMARY KEY, hash BLOB NOT NULL, size INTEGER NOT NULL, stored_at INTEGER NOT NULL);
CREATE TABLE unverified (seq INTEGER PRIMARY KEY, sender BLOB NOT NULL, envelope BLOB NOT NULL);
CREATE TABLE looks (account BLOB PRIMARY KEY, contest BLOB, stored_at INTEGER NOT NULL DEFAULT 0) WITHOUT ROWID;
CREATE TABLE device_events (n INTEGER PRIMARY KEY, kind TEXT NOT NULL, device BLOB NOT NULL, at INTEGER NOT NULL, by BLOB, UNIQUE (kind, device, at));
CREATE TABLE links (device BLOB PRIMARY KEY, code TEXT NOT NULL, label TEXT NOT NULL, asked_at INTEGER NOT NULL, request BLOB NOT NULL) WITHOUT ROWID;
INSERT INTO sqlite_sequence (name, seq) VALUES ('messages', 4294967296);
CREATE TABLE history_out (device BLOB PRIMARY KEY, manifest BLOB NOT NULL, stage INTEGER NOT NULL) WITHOUT ROWID;
CREATE TABLE history_chunks (
  device BLOB NOT NULL, n INTEGER NOT NULL, refs BLOB NOT NULL, messages INTEGER NOT NULL, sent INTEGER NOT NULL DEFAULT 0,
  PRIMARY KEY (device, n)
) WITHOUT ROWID;
CREATE TABLE history_in (
  transfer BLOB PRIMARY KEY, manifest BLOB NOT NULL, told_at INTEGER NOT NULL, stage INTEGER NOT NULL DEFAULT 0, cursor INTEGER NOT NULL DEFAULT 0,
  floor INTEGER NOT NULL DEFAULT 0, messages INTEGER NOT NULL DEFAULT 0, have BLOB NOT NULL DEFAULT x'', chunks INTEGER NOT NULL DEFAULT 0
) WITHOUT ROWID;
`

// schema2 adds closed groups.
const schema2 = `
CREATE TABLE closed_groups (
  id           BLOB PRIMARY KEY,
  status       TEXT NOT NULL,
  since        INTEGER NOT NULL,
  name         TEXT NOT NULL,
  cursor       INTEGER NOT NULL,
  head_seq     INTEGER NOT NULL,
  admin_cursor INTEGER NOT NULL,
  invitation   BLOB,
  keys         BLOB,
  request      BLOB,
  asked        INTEGER NOT NULL,
  past         INTEGER NOT NULL,
  leaving      INTEGER NOT NULL,
  warning      TEXT NOT NULL
) WITHOUT ROWID;
CREATE TABLE group_states (grp BLOB PRIMARY KEY, state BLOB NOT NULL);
CREATE TABLE group_changes (
  n INTEGER PRIMARY KEY AUTOINCREMENT, grp BLOB NOT NULL, want BLOB NOT NULL, since INTEGER NOT NULL,
  tried BLOB NOT NULL DEFAULT x'', cause TEXT NOT NULL DEFAULT ''
);
CREATE TABLE group_asks (
  n INTEGER PRIMARY KEY AUTOINCREMENT, grp BLOB NOT NULL, kind TEXT NOT NULL, account BLOB NOT NULL, body BLOB NOT NULL, at INTEGER NOT NULL,
  held INTEGER NOT NULL, UNIQUE (grp, kind, body)
);
CREATE TABLE group_errands (grp BLOB NOT NULL, kind TEXT NOT NULL, due INTEGER NOT NULL, note BLOB NOT NULL, PRIMARY KEY (grp, kind)) WITHOUT ROWID;
CREATE TABLE group_handovers (n INTEGER PRIMARY KEY AUTOINCREMENT, grp BLOB NOT NULL, welcome INTEGER NOT NULL, body BLOB NOT NULL);
CREATE TABLE group_vouches (grp BLOB NOT NULL, account BLOB NOT NULL, joined INTEGER NOT NULL, good INTEGER NOT NULL, PRIMARY KEY (grp, account, joined)) WITHOUT ROWID;
CREATE TABLE group_links (grp BLOB NOT NULL, serial INTEGER NOT NULL, seed BLOB NOT NULL, PRIMARY KEY (grp, serial)) WITHOUT ROWID;
`

// schema3 adds the columns and index for group conversations.
const schema3 = `
ALTER TABLE messages ADD COLUMN envelope BLOB;
ALTER TABLE messages ADD COLUMN notice INTEGER NOT NULL DEFAULT 0;
ALTER TABLE messages ADD COLUMN mentioned INTEGER NOT NULL DEFAULT 0;
CREATE INDEX messages_in_groups ON messages (conversation, mailbox_seq = 0, mailbox_seq, seq) WHERE conversation >= '03' AND conversation < '04';
`

// schema4 adds the pin of a published group link.
const schema4 = `ALTER TABLE group_links ADD COLUMN pin BLOB;`

// schema5 adds the reason why a join failed.
const schema5 = `ALTER TABLE closed_groups ADD COLUMN cause TEXT NOT NULL DEFAULT '';`

// schema6 adds the storage node that acknowledged a delivery.
const schema6 = `ALTER TABLE outbox ADD COLUMN acked_by BLOB;`

// schema7 adds the access keys that others gave this account.
const schema7 = `
ALTER TABLE peers ADD COLUMN access BLOB;
ALTER TABLE peers ADD COLUMN access_since INTEGER NOT NULL DEFAULT 0;`

// schema8 adds the unconfirmed tail of a group's mailbox.
const schema8 = `ALTER TABLE closed_groups ADD COLUMN tail BLOB;`

// schema9 moves unverified messages out of direct conversations, whose IDs begin with 05.
const schema9 = `
CREATE TABLE claims (
  seq         INTEGER PRIMARY KEY,  -- in the own mailbox
  sender      BLOB NOT NULL,        -- as it says
  text        TEXT NOT NULL,
  sent_at     INTEGER NOT NULL,
  received_at INTEGER NOT NULL,
  envelope    BLOB                  -- NULL: nothing opens it any more
);
CREATE INDEX claims_by_sender ON claims (sender, seq);
INSERT OR IGNORE INTO claims SELECT mailbox_seq, sender, text, sent_at, received_at,
  (SELECT envelope FROM unverified AS u WHERE u.seq = mailbox_seq) FROM messages
  WHERE unverified = 1 AND conversation >= '05' AND text <> '';
INSERT OR IGNORE INTO claims SELECT seq, sender, '', 0, 1000 * unixepoch(), envelope FROM unverified;
DELETE FROM messages WHERE unverified = 1 AND conversation >= '05';
DROP TABLE unverified;`

// schema10 gives messages the order that all devices of the account show: see Message.Placed.
const schema10 = `
ALTER TABLE messages ADD COLUMN placed INTEGER GENERATED ALWAYS AS (
  CASE WHEN mine = 1 OR stored_at = 0 THEN sent_at ELSE max(stored_at, min(sent_at, stored_at + 5000)) END) VIRTUAL;
CREATE INDEX messages_placed ON messages (placed, mailbox_seq, id);
CREATE INDEX messages_placed_in ON messages (conversation, placed, mailbox_seq, id);
CREATE INDEX changes_early ON changes (noted) WHERE kind >= 5;
`

// schema11 adds substring search.
const schema11 = `
DROP TABLE messages_text;
CREATE VIRTUAL TABLE messages_text USING fts5 (text, content = 'messages', content_rowid = 'seq',
  tokenize = 'pieces', detail = none, columnsize = 0);
INSERT INTO messages_text (messages_text) VALUES ('rebuild');
CREATE INDEX messages_with_files ON messages (placed, mailbox_seq, id) WHERE ` + mayHaveFiles + `;
`

// mayHaveFiles holds for every message with an attachment, whose key and digest make its body longer than its
// text, and for some others.
const mayHaveFiles = "octet_length(body) > octet_length(text) + 64"

// schema12 adds the files of own messages: their upload progress and the seeds of their mailboxes.
const schema12 = `
CREATE TABLE sent_files (
  file BLOB PRIMARY KEY, seed BLOB NOT NULL, mailboxes INTEGER NOT NULL,
  size INTEGER NOT NULL, ttl INTEGER NOT NULL DEFAULT 0,
  stored INTEGER NOT NULL DEFAULT 0, begun_at INTEGER NOT NULL DEFAULT 0, stored_at INTEGER NOT NULL DEFAULT 0
) WITHOUT ROWID;
CREATE TABLE sent_file_uses (file BLOB NOT NULL, message BLOB NOT NULL, PRIMARY KEY (file, message)) WITHOUT ROWID;
`

// schema13 lets the text index lag behind the messages: see IndexTexts. Salvage skips the tables whose names
// begin with the index's name.
const schema13 = `
CREATE TABLE messages_text_upto (seq INTEGER NOT NULL);
INSERT INTO messages_text_upto SELECT coalesce(max(seq), 0) FROM messages;
DROP TRIGGER IF EXISTS messages_text_insert;
DROP TRIGGER IF EXISTS messages_text_update;
DROP TRIGGER IF EXISTS messages_text_delete;
CREATE TRIGGER messages_text_update AFTER UPDATE OF text ON messages
  WHEN old.seq <= (SELECT seq FROM messages_text_upto) BEGIN
  INSERT INTO messages_text (messages_text, rowid, text) VALUES ('delete', old.seq, old.text);
  INSERT INTO messages_text (rowid, text) VALUES (new.seq, new.text);
END;
CREATE TRIGGER messages_text_delete AFTER DELETE ON messages
  WHEN old.seq <= (SELECT seq FROM messages_text_upto) BEGIN
  INSERT INTO messages_text (messages_text, rowid, text) VALUES ('delete', old.seq, old.text);
END;
`

// schema14 adds the log of events and its readers: see events.go.
const schema14 = `
CREATE TABLE events (
  seq INTEGER PRIMARY KEY, at INTEGER NOT NULL, kind TEXT NOT NULL, message INTEGER NOT NULL,
  state INTEGER NOT NULL, peer BLOB, device BLOB, by BLOB, text TEXT NOT NULL
);
CREATE TABLE consumers (name TEXT PRIMARY KEY, seq INTEGER NOT NULL, acked_at INTEGER NOT NULL) WITHOUT ROWID;
`

// schema15 adds profile pictures.
const schema15 = `CREATE TABLE pictures (account BLOB PRIMARY KEY, picture BLOB NOT NULL, at INTEGER NOT NULL);`

// schema16 adds skipped events, and events that are replayed for a single reader.
const schema16 = `
ALTER TABLE events ADD COLUMN reader TEXT; -- NULL: for all
CREATE TABLE aside (
  consumer TEXT NOT NULL, seq INTEGER NOT NULL, at INTEGER NOT NULL, cause TEXT NOT NULL,
  PRIMARY KEY (consumer, seq)
) WITHOUT ROWID;
`

// schema17 adds files to history transfers: the bytes per chunk, and the bytes received.
const schema17 = `
ALTER TABLE history_chunks ADD COLUMN files INTEGER NOT NULL DEFAULT 0;
ALTER TABLE history_in ADD COLUMN files INTEGER NOT NULL DEFAULT 0;
`

// schema18 indexes the outbox, whose rows are as large as messages and remain for a while after their
// acknowledgement.
const schema18 = `
CREATE INDEX outbox_to_leave ON outbox (peer, leg, due) WHERE ` + unacked + `;
CREATE INDEX outbox_of_message ON outbox (message);
`

// schema19 adds indexes for counting unread messages and for finding those whose timers start when they are
// read.
const schema19 = `
DROP INDEX messages_by_mailbox;
CREATE INDEX messages_by_mailbox ON messages (conversation, mailbox_seq, deleted, notice, mentioned)
  WHERE mine = 0;
CREATE INDEX messages_with_timer ON messages (conversation, mailbox_seq)
  WHERE ` + timerWaits + `;
`

// schema22 rebuilds the text index, because Fold drops the combining marks beyond maxMarks.
const schema22 = `
INSERT INTO messages_text (messages_text) VALUES ('rebuild');
UPDATE messages_text_upto SET seq = (SELECT coalesce(max(seq), 0) FROM messages);
`

// schema23 adds the data to store again if the cluster loses it, and usernames. It empties the text index,
// which is then rebuilt in the background with naming.Substitutes.
const schema23 = `
CREATE TABLE journal (
  mailbox BLOB NOT NULL, n INTEGER NOT NULL, at INTEGER NOT NULL, signer BLOB, requests BLOB NOT NULL,
  PRIMARY KEY (mailbox, n)
);
CREATE TABLE undelivered (
  message BLOB PRIMARY KEY, kind INTEGER NOT NULL, peer BLOB NOT NULL, sent_at INTEGER NOT NULL,
  body BLOB NOT NULL, hash BLOB NOT NULL, expires INTEGER NOT NULL
) WITHOUT ROWID;
CREATE TABLE usernames (
  account BLOB PRIMARY KEY, name TEXT NOT NULL, shown_at INTEGER NOT NULL, checked_at INTEGER NOT NULL,
  valid INTEGER NOT NULL
) WITHOUT ROWID;
CREATE TABLE name_offers (sender BLOB NOT NULL, name TEXT NOT NULL, seed BLOB NOT NULL,
	UNIQUE (sender, name));
INSERT INTO messages_text (messages_text) VALUES ('delete-all');
UPDATE messages_text_upto SET seq = 0;
`

// schema24 adds the messages that are queued on other devices, and queries for receipts. A device that was
// offered a history, whose manifest names it after the version, has no floor.
const schema24 = `
CREATE TABLE queued_elsewhere (message BLOB PRIMARY KEY, device BLOB NOT NULL) WITHOUT ROWID;
INSERT INTO queued_elsewhere SELECT id, zeroblob(16) FROM messages WHERE mine = 1 AND state = 1
  AND NOT EXISTS (SELECT 1 FROM outbox WHERE message = id) ON CONFLICT DO NOTHING;
INSERT INTO meta SELECT 'no_floor', substr(manifest, 2, 16) FROM history_in ORDER BY told_at DESC LIMIT 1;
CREATE TABLE receipt_queries (
  message BLOB PRIMARY KEY, peer BLOB NOT NULL, due INTEGER NOT NULL, asked INTEGER NOT NULL
) WITHOUT ROWID;
`

// schema28 changes no table. The shared documents have history limits, which earlier releases would not enforce.
const schema28 = ""

// schema34 changes no table. The meta table holds the unfinished steps of commands, which earlier releases would never do.
const schema34 = ""

// schema35 adds the audiences of messages to groups, and keeps the removals that a restore has undone beyond 14 days.
const schema35 = `
CREATE TABLE audiences (id INTEGER PRIMARY KEY AUTOINCREMENT, accounts BLOB NOT NULL);
ALTER TABLE outbox ADD COLUMN audience INTEGER NOT NULL DEFAULT 0;
ALTER TABLE undelivered ADD COLUMN audience INTEGER NOT NULL DEFAULT 0;
INSERT INTO group_errands (grp, kind, due, note)
  SELECT t.grp, 'revived', 0, CAST(json_group_array(iif(t.kind = 'lost', j.value ->> 'Account', j.value)) AS BLOB)
  FROM group_errands t, json_each(iif(json_valid(CAST(t.note AS TEXT)), CAST(t.note AS TEXT), '{}'),
    iif(t.kind = 'lost', '$.Removed', '$.Excluded')) j
  WHERE t.kind IN ('lost', 'continue') GROUP BY t.grp;
`

// schema36 adds the audiences of other devices' edits, and the recent commits of groups.
const schema36 = `
CREATE TABLE edit_audiences (edit BLOB PRIMARY KEY, audience INTEGER NOT NULL, at INTEGER NOT NULL) WITHOUT ROWID;
CREATE TABLE kept_commits (
  grp BLOB NOT NULL, n INTEGER NOT NULL, seq INTEGER NOT NULL, after INTEGER NOT NULL, at INTEGER NOT NULL, admin BLOB NOT NULL,
  complete INTEGER NOT NULL, slots INTEGER NOT NULL, data BLOB NOT NULL, PRIMARY KEY (grp, n)
);
`

// timerWaits selects the unread messages whose timers start when they are read.
const timerWaits = "mine = 0 AND expire_after > 0 AND expires_at = 0"

// version returns the version of a database's tables, 0 if it has none.
func (db *DB) version() (version int, err error) {
	err = db.View(func(tx *Tx) error {
		tx.Query("PRAGMA user_version", nil, func(s *sqlite3.Stmt) bool {
			version = s.ColumnInt(0)
			return true
		})
		return nil
	})
	return version, err
}

// migrate upgrades the schema from version to want.
func (db *DB) migrate(version, want int) error {
	if version >= want {
		return nil
	}
	script := strings.Join(migrations[version:want], "")
	if version == 0 && want == schemaVersion {
		// This is faster, because most migrations reload the schema.
		script = schema + messageCounts + messageTimes + recordSums + digestSums + textIndex + messageFiles
	}
	// Use a single transaction, so that a new profile syncs only once.
	if err := db.conn.Exec(fmt.Sprintf("BEGIN IMMEDIATE;%sPRAGMA user_version=%d;COMMIT;", script,
		want)); err != nil {
		db.conn.Exec("ROLLBACK")
		return classify("open store", err)
	}
	return nil
}
