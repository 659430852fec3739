-- The tables of a new profile, at schemaVersion. Older ones come here by the migrations in schema.go;
-- TestMigrationsLeadToTheSchema compares the two. Columns that a migration added are the last of their table.

CREATE TABLE meta (key TEXT PRIMARY KEY, value BLOB NOT NULL) WITHOUT ROWID;

-- One row per message. seq is the local order and the cursor of listeners, so it is never used twice.
CREATE TABLE messages (
  seq          INTEGER PRIMARY KEY AUTOINCREMENT,
  id           BLOB NOT NULL,
  sender       BLOB NOT NULL,
  conversation TEXT NOT NULL,
  mine         INTEGER NOT NULL,
  request      INTEGER NOT NULL,
  unverified   INTEGER NOT NULL,
  text         TEXT NOT NULL,
  body         BLOB NOT NULL,               -- as it came, for readers that know more kinds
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
  mailbox_seq  INTEGER NOT NULL DEFAULT 0,  -- of what others wrote: in the own mailbox, which devices share
  expires_at   INTEGER NOT NULL DEFAULT 0,  -- when it disappears; 0: never, or not known yet
  expire_after INTEGER NOT NULL DEFAULT 0,  -- seconds from when it is read; 0: not by reading
  envelope     BLOB,                        -- hash of the envelope in the group's mailbox, for moderators
  notice       INTEGER NOT NULL DEFAULT 0,  -- made on this device of the group's log
  mentioned    INTEGER NOT NULL DEFAULT 0,  -- the text names this account
  placed       INTEGER GENERATED ALWAYS AS ( -- the order that all devices show: see Message.Placed
    CASE WHEN mine = 1 OR stored_at = 0 THEN sent_at
    ELSE max(stored_at, min(sent_at, stored_at + 5000)) END) VIRTUAL,
  folded       INTEGER NOT NULL DEFAULT 0,  -- its author could not post in the group
  UNIQUE (id, sender)
);
CREATE INDEX messages_by_conversation ON messages (conversation, seq);
CREATE INDEX messages_of_strangers ON messages (sender) WHERE request = 1;
CREATE INDEX messages_to_hand_out ON messages (seq) WHERE mine = 0 AND handed_out = 0;
CREATE INDEX messages_that_expire ON messages (expires_at) WHERE expires_at > 0;
CREATE INDEX messages_in_groups ON messages (conversation, mailbox_seq = 0, mailbox_seq, seq)
  WHERE conversation >= '03' AND conversation < '04';
CREATE INDEX messages_placed ON messages (placed, mailbox_seq, id);
CREATE INDEX messages_placed_in ON messages (conversation, placed, mailbox_seq, id);
CREATE INDEX messages_with_files ON messages (placed, mailbox_seq, id)
  WHERE octet_length(body) > octet_length(text) + 64; -- mayHaveFiles
-- To count unread messages without reading them, with the table message_counts of unread.go.
CREATE INDEX messages_by_mailbox ON messages (conversation, mailbox_seq, deleted, notice, mentioned, folded)
  WHERE mine = 0;
CREATE INDEX messages_with_timer ON messages (conversation, mailbox_seq)
  WHERE mine = 0 AND expire_after > 0 AND expires_at = 0; -- timerWaits

-- The last seq that the text index covers: see text_index.go.
CREATE TABLE messages_text_upto (seq INTEGER NOT NULL);
INSERT INTO messages_text_upto VALUES (0);

-- What changes a message, whether the message has come or not. The newest change counts, by (at, change).
CREATE TABLE reactions (
  message BLOB NOT NULL, author BLOB NOT NULL, sender BLOB NOT NULL, emoji TEXT NOT NULL,
  conversation TEXT NOT NULL, at INTEGER NOT NULL, change BLOB NOT NULL, removed INTEGER NOT NULL,
  PRIMARY KEY (message, author, sender, emoji)
) WITHOUT ROWID;
CREATE TABLE changes (
  message BLOB NOT NULL, author BLOB NOT NULL, kind INTEGER NOT NULL, conversation TEXT NOT NULL,
  at INTEGER NOT NULL, change BLOB NOT NULL, body BLOB NOT NULL, noted INTEGER NOT NULL,
  PRIMARY KEY (message, author, kind)
) WITHOUT ROWID;
CREATE INDEX changes_early ON changes (noted) WHERE kind >= 5;
CREATE TABLE drafts (
  conversation TEXT PRIMARY KEY, text TEXT NOT NULL, changed_at INTEGER NOT NULL
) WITHOUT ROWID;

-- What was received, to recognise replays and doubles.
CREATE TABLE seen (
  sender BLOB NOT NULL, id BLOB NOT NULL, at INTEGER NOT NULL, PRIMARY KEY (sender, id)
) WITHOUT ROWID;

-- What says who sent it and is not proven to be theirs yet.
CREATE TABLE claims (
  seq         INTEGER PRIMARY KEY,  -- in the own mailbox
  sender      BLOB NOT NULL,        -- as it says
  text        TEXT NOT NULL,
  sent_at     INTEGER NOT NULL,
  received_at INTEGER NOT NULL,
  envelope    BLOB,                 -- NULL: it can never be verified
  id          BLOB,                 -- of the message; NULL in rows of earlier releases
  kept        BLOB,                 -- what verifies it once its day key is erased
  expires_at  INTEGER NOT NULL DEFAULT 0  -- when it disappears; 0: it has no running timer
);
CREATE INDEX claims_by_sender ON claims (sender, seq);
CREATE INDEX claims_expiring ON claims (expires_at) WHERE expires_at > 0;

-- What has to reach a mailbox. A delivery goes some time after it is acknowledged.
CREATE TABLE outbox (
  leg       INTEGER PRIMARY KEY AUTOINCREMENT,
  kind      INTEGER NOT NULL,
  peer      BLOB NOT NULL,       -- account whose mailbox it is
  message   BLOB NOT NULL,       -- the message it belongs to
  sent_at   INTEGER NOT NULL,
  body      BLOB NOT NULL,
  sealed    BLOB,                -- what is retried byte for byte; NULL: to be sealed (again)
  certs     INTEGER NOT NULL DEFAULT 0,
  due       INTEGER NOT NULL,    -- not before; Unix milliseconds
  attempts  INTEGER NOT NULL DEFAULT 0,
  acked_by  BLOB,                -- the storage node that acknowledged it, or else the recipient
  sender_g  INTEGER NOT NULL DEFAULT 0 -- the own generation that authenticates sealed mail
);
-- Deliveries are as large as messages.
CREATE INDEX outbox_to_leave ON outbox (peer, leg, due) WHERE due <= 4611686018427387904; -- toLeave
CREATE INDEX outbox_of_message ON outbox (message);

-- The files that messages of ours have: what of them the nodes hold, and what opens, or empties, their
-- mailboxes.
CREATE TABLE sent_files (
  file BLOB PRIMARY KEY, seed BLOB NOT NULL, mailboxes INTEGER NOT NULL,
  size INTEGER NOT NULL, ttl INTEGER NOT NULL DEFAULT 0,
  stored INTEGER NOT NULL DEFAULT 0, begun_at INTEGER NOT NULL DEFAULT 0, stored_at INTEGER NOT NULL DEFAULT 0
) WITHOUT ROWID;
CREATE TABLE sent_file_uses (
  file BLOB NOT NULL, message BLOB NOT NULL, PRIMARY KEY (file, message)
) WITHOUT ROWID;

-- What is known of other accounts. Approval, names and the like live in the contacts document; approved
-- repeats it.
CREATE TABLE peers (
  account      BLOB PRIMARY KEY,
  approved     INTEGER NOT NULL DEFAULT 0,
  named        INTEGER NOT NULL DEFAULT 0,  -- an own device wrote to them
  name         TEXT NOT NULL DEFAULT '',
  name_at      INTEGER NOT NULL DEFAULT 0,
  chain        BLOB,                        -- pinned certificates
  certs_head   INTEGER NOT NULL DEFAULT 0,  -- sequence number of the newest certificate in their mailbox
  knows_g      INTEGER NOT NULL DEFAULT 0,  -- the newest generation of ours that they have shown to know
  floor_g      INTEGER NOT NULL DEFAULT 0,  -- the highest day key used towards them
  floor_day    INTEGER NOT NULL DEFAULT 0,
  record       BLOB,                        -- newest day record
  told_at      INTEGER NOT NULL DEFAULT 0,  -- the change of our profile that they were told last
  before       BLOB,                        -- pinned before their last recovery: contests may come from there
  contested_at INTEGER NOT NULL DEFAULT 0,  -- when their last recovery was contested; 0: it was not
  access       BLOB,                        -- the access key that they gave this account
  access_since INTEGER NOT NULL DEFAULT 0,
  logged_g     INTEGER NOT NULL DEFAULT 0,  -- the newest generation of chain that their log has shown
  checked_at   INTEGER NOT NULL DEFAULT 0,  -- when two replicas last showed the end of that log
  unchecked_at INTEGER NOT NULL DEFAULT 0   -- when the newest mail was stored that awaits a read of it
) WITHOUT ROWID;
CREATE TABLE peer_events (
  account BLOB NOT NULL, kind TEXT NOT NULL, g INTEGER NOT NULL, at INTEGER NOT NULL,
  PRIMARY KEY (account, kind, g)
) WITHOUT ROWID;
CREATE TABLE pictures (account BLOB PRIMARY KEY, picture BLOB NOT NULL, at INTEGER NOT NULL);

-- Accounts whose certificates are to be read again, with the contest that came for a recovery not known yet.
CREATE TABLE looks (
  account BLOB PRIMARY KEY, contest BLOB, stored_at INTEGER NOT NULL DEFAULT 0
) WITHOUT ROWID;

-- Rows of the sync documents (package devicesync), and the deltas in the mailbox that no snapshot contains
-- yet.
CREATE TABLE documents (key BLOB PRIMARY KEY, value BLOB NOT NULL) WITHOUT ROWID;
CREATE TABLE deltas (
  seq INTEGER PRIMARY KEY, hash BLOB NOT NULL, size INTEGER NOT NULL, stored_at INTEGER NOT NULL
);

CREATE TABLE device_events (
  n INTEGER PRIMARY KEY, kind TEXT NOT NULL, device BLOB NOT NULL, at INTEGER NOT NULL, by BLOB,
  UNIQUE (kind, device, at)
);
CREATE TABLE links (
  device BLOB PRIMARY KEY, code TEXT NOT NULL, label TEXT NOT NULL, asked_at INTEGER NOT NULL,
  request BLOB NOT NULL
) WITHOUT ROWID;

-- Histories on their way to devices that joined, and from other devices. Messages from a history go below all
-- that came here, so there is room for them below the first.
INSERT INTO sqlite_sequence (name, seq) VALUES ('messages', 4294967296);
-- The key of a repair, of which a device may get several at once, is its transfer ID instead of the device.
CREATE TABLE history_out (
  device BLOB PRIMARY KEY, manifest BLOB NOT NULL, stage INTEGER NOT NULL
) WITHOUT ROWID;
CREATE TABLE history_chunks (
  device BLOB NOT NULL, n INTEGER NOT NULL, refs BLOB NOT NULL, messages INTEGER NOT NULL,
  sent INTEGER NOT NULL DEFAULT 0,
  files INTEGER NOT NULL DEFAULT 0, -- bytes of them that it leads to
  PRIMARY KEY (device, n)
) WITHOUT ROWID;
CREATE TABLE history_in (
  transfer BLOB PRIMARY KEY, manifest BLOB NOT NULL, told_at INTEGER NOT NULL,
  stage INTEGER NOT NULL DEFAULT 0, cursor INTEGER NOT NULL DEFAULT 0, floor INTEGER NOT NULL DEFAULT 0,
  messages INTEGER NOT NULL DEFAULT 0, have BLOB NOT NULL DEFAULT x'', chunks INTEGER NOT NULL DEFAULT 0,
  files INTEGER NOT NULL DEFAULT 0 -- bytes of them that came
) WITHOUT ROWID;

-- What is known of closed groups.
CREATE TABLE closed_groups (
  id           BLOB PRIMARY KEY,
  since        INTEGER NOT NULL,
  name         TEXT NOT NULL,
  cursor       INTEGER NOT NULL, -- of log, messages and notices in the group's mailbox
  head_seq     INTEGER NOT NULL, -- of the newest commit that was applied
  admin_cursor INTEGER NOT NULL, -- of leaves and requests
  leaving      INTEGER NOT NULL,
  warning      TEXT NOT NULL,
  tail         BLOB,             -- the part of the mailbox that only one storage node has reported
  membership   BLOB              -- a membership.Record
) WITHOUT ROWID;

-- The secret states of package groups. They can be large and change with commits only, so they lie apart from
-- the cursors.
CREATE TABLE group_states (grp BLOB PRIMARY KEY, state BLOB NOT NULL);

-- What this device wants to change. tried is the hash of the commit that may have gone out for it.
CREATE TABLE group_changes (
  n INTEGER PRIMARY KEY AUTOINCREMENT, grp BLOB NOT NULL, want BLOB NOT NULL, since INTEGER NOT NULL,
  tried BLOB NOT NULL DEFAULT x'', cause TEXT NOT NULL DEFAULT ''
);

-- What others ask the admins for.
CREATE TABLE group_asks (
  n INTEGER PRIMARY KEY AUTOINCREMENT, grp BLOB NOT NULL, kind TEXT NOT NULL, account BLOB NOT NULL,
  body BLOB NOT NULL, at INTEGER NOT NULL, held INTEGER NOT NULL, UNIQUE (grp, kind, body)
);

-- What this device has to do of itself when its time has come; what it can enter groups with; and for whose
-- keys their accounts answer.
CREATE TABLE group_errands (
  grp BLOB NOT NULL, kind TEXT NOT NULL, due INTEGER NOT NULL, note BLOB NOT NULL, PRIMARY KEY (grp, kind)
) WITHOUT ROWID;
CREATE TABLE group_handovers (
  n INTEGER PRIMARY KEY AUTOINCREMENT, grp BLOB NOT NULL, welcome INTEGER NOT NULL, body BLOB NOT NULL
);
CREATE TABLE group_vouches (
  grp BLOB NOT NULL, account BLOB NOT NULL, joined INTEGER NOT NULL, good INTEGER NOT NULL,
  PRIMARY KEY (grp, account, joined)
) WITHOUT ROWID;

-- Seeds of the invitations that this device made. The text of a link has the pin too, once what it leads to
-- is stored.
CREATE TABLE group_links (
  grp BLOB NOT NULL, serial INTEGER NOT NULL, seed BLOB NOT NULL, pin BLOB, PRIMARY KEY (grp, serial)
) WITHOUT ROWID;

-- The log of events and its readers: see events.go.
CREATE TABLE events (
  seq INTEGER PRIMARY KEY, at INTEGER NOT NULL, kind TEXT NOT NULL, message INTEGER NOT NULL,
  state INTEGER NOT NULL, peer BLOB, device BLOB, by BLOB, text TEXT NOT NULL,
  reader TEXT -- whom it is repeated for; NULL: for all
);
CREATE TABLE consumers (name TEXT PRIMARY KEY, seq INTEGER NOT NULL, acked_at INTEGER NOT NULL) WITHOUT ROWID;
-- Events that one reader has set aside.
CREATE TABLE aside (
  consumer TEXT NOT NULL, seq INTEGER NOT NULL, at INTEGER NOT NULL, cause TEXT NOT NULL,
  PRIMARY KEY (consumer, seq)
) WITHOUT ROWID;

-- Data to store again if the cluster loses it: see journal.go and undelivered.go.
CREATE TABLE journal (
  mailbox BLOB NOT NULL, n INTEGER NOT NULL, at INTEGER NOT NULL, signer BLOB, requests BLOB NOT NULL,
  PRIMARY KEY (mailbox, n)
);
CREATE TABLE proposals (
  n INTEGER PRIMARY KEY, mailbox BLOB NOT NULL, hash BLOB NOT NULL, at INTEGER NOT NULL, signer BLOB,
  requests BLOB NOT NULL
);
CREATE TABLE undelivered (
  message BLOB PRIMARY KEY, kind INTEGER NOT NULL, peer BLOB NOT NULL, sent_at INTEGER NOT NULL,
  body BLOB NOT NULL, hash BLOB NOT NULL, expires INTEGER NOT NULL
) WITHOUT ROWID;

-- Usernames of other accounts, and those offered to this one: see usernames.go.
CREATE TABLE usernames (
  account BLOB PRIMARY KEY, name TEXT NOT NULL, shown_at INTEGER NOT NULL, checked_at INTEGER NOT NULL,
  valid INTEGER NOT NULL
) WITHOUT ROWID;
CREATE TABLE name_offers (sender BLOB NOT NULL, name TEXT NOT NULL, seed BLOB NOT NULL, UNIQUE (sender, name));

-- Own messages in the outboxes of other devices, and expired ones whose receipts may have expired: see unsent.go.
CREATE TABLE queued_elsewhere (message BLOB PRIMARY KEY, device BLOB NOT NULL) WITHOUT ROWID;
CREATE TABLE receipt_queries (
  message BLOB PRIMARY KEY, peer BLOB NOT NULL, due INTEGER NOT NULL, asked INTEGER NOT NULL
) WITHOUT ROWID;

-- Messages that were removed, and the edits of disappearing messages that have not arrived: see erase.go.
CREATE TABLE gone (
  message BLOB NOT NULL, author BLOB NOT NULL, at INTEGER NOT NULL, PRIMARY KEY (message, author)
) WITHOUT ROWID;
CREATE TABLE early_edits (
  message BLOB NOT NULL, author BLOB NOT NULL, expires_at INTEGER NOT NULL, PRIMARY KEY (message, author)
) WITHOUT ROWID;
