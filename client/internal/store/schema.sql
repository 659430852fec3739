-- The tables of a new profile, at schemaVersion. The migrations in schema.go bring older profiles to the same state, which
-- TestMigrationsLeadToTheSchema checks. A column that a migration adds is the last of its table.
--
-- Times are Unix milliseconds, and flags are 0 or 1. Comments stand between the statements, because SQLite would store one
-- inside a statement in every profile.

-- Single values, such as cursors and settings of this device. Each package declares its keys in its keys.go.
CREATE TABLE meta (key TEXT PRIMARY KEY, value BLOB NOT NULL) WITHOUT ROWID;

-- The messages of all conversations, sent and received. A message is identified by its id and its sender.
--   seq           the order of arrival on this device. Listeners use it as a cursor, so it is never reused
--   conversation  the ID of the other account or of the group, in hexadecimal
--   mine          this account sent it, from any device
--   request       its sender is not an approved contact
--   unverified    its sender's key is not verified yet, or may be that of a removed device
--   body          the encoded body, with any fields that only a later release understands
--   sent_at       by the sender's clock; received_at is by this device's
--   deleted       it was deleted for everyone, and the row remains as a placeholder
--   reply_to      the id of the message that it answers
--   handed_out    a program has given it to the user: see MessageHandle.MarkHandedOut
--   state         a State: received, or how far an own message has come
--   cause         why an own message failed or is still queued: see conv.EncodeCause
--   stored_at     when a mailbox stored it; delivered_at and read_at come from receipts
--   path          the relays that carried the acknowledged store of an own message
--   replicas      the minimum number of replicas that then had it on disk
--   mailbox_seq   its sequence number in the account's or the group's mailbox; 0 for an own direct message
--   expires_at    when it disappears; 0: never, or its timer has not started
--   expire_after  its timer in seconds, which starts when it is read or, for an own message, stored
--   envelope      the hash of its envelope in a group's mailbox, by which it can be deleted there
--   notice        this device generated it from a group's log
--   mentioned     its text mentions this account
--   placed        the time by which all devices order it: see Message.Placed
--   folded        its author was not allowed to post in the group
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
  envelope     BLOB,
  notice       INTEGER NOT NULL DEFAULT 0,
  mentioned    INTEGER NOT NULL DEFAULT 0,
  placed       INTEGER GENERATED ALWAYS AS (
    CASE WHEN mine = 1 OR stored_at = 0 THEN sent_at
    ELSE max(stored_at, min(sent_at, stored_at + 5000)) END) VIRTUAL,
  folded       INTEGER NOT NULL DEFAULT 0,
  UNIQUE (id, sender)
);
CREATE INDEX messages_by_conversation ON messages (conversation, seq);
CREATE INDEX messages_of_strangers ON messages (sender) WHERE request = 1;
CREATE INDEX messages_unverified ON messages (conversation, sender) WHERE unverified = 1;
-- The condition is isCall.
CREATE INDEX messages_of_calls ON messages (placed, mailbox_seq, id)
  WHERE substr(body, 1, 2) = x'b201' AND substr(body, 4, 2) = x'080f';
-- The condition is isUnsent.
CREATE INDEX messages_unsent ON messages (conversation, placed) WHERE state IN (1, 5);
CREATE INDEX messages_to_hand_out ON messages (seq) WHERE mine = 0 AND handed_out = 0;
CREATE INDEX messages_that_expire ON messages (expires_at) WHERE expires_at > 0;
-- The IDs of groups begin with 03.
CREATE INDEX messages_in_groups ON messages (conversation, mailbox_seq = 0, mailbox_seq, seq)
  WHERE conversation >= '03' AND conversation < '04';
CREATE INDEX messages_placed ON messages (placed, mailbox_seq, id);
CREATE INDEX messages_placed_in ON messages (conversation, placed, mailbox_seq, id);
-- The condition is mayHaveFiles. SQLite uses a partial index only if a query repeats its condition literally.
CREATE INDEX messages_with_files ON messages (placed, mailbox_seq, id)
  WHERE octet_length(body) > octet_length(text) + 64;
-- With the table message_counts of unread.go, this counts unread messages without reading their rows.
CREATE INDEX messages_by_mailbox ON messages (conversation, mailbox_seq, deleted, notice, mentioned, folded)
  WHERE mine = 0;
-- The messages whose timers start when they are read. The condition is timerWaits.
CREATE INDEX messages_with_timer ON messages (conversation, mailbox_seq)
  WHERE mine = 0 AND expire_after > 0 AND expires_at = 0;

-- The seq of the last message that the text index covers: see text_index.go.
CREATE TABLE messages_text_upto (seq INTEGER NOT NULL);
INSERT INTO messages_text_upto VALUES (0);

-- Each person's latest use of each emoji on a message. Reactions and changes may arrive before their message.
--   message, author  the id and the sender of the message
--   sender           the account that reacted
--   at, change       the time and the ID of the reaction. The greatest pair wins on every device
--   removed          the reaction was taken back
CREATE TABLE reactions (
  message BLOB NOT NULL, author BLOB NOT NULL, sender BLOB NOT NULL, emoji TEXT NOT NULL,
  conversation TEXT NOT NULL, at INTEGER NOT NULL, change BLOB NOT NULL, removed INTEGER NOT NULL,
  PRIMARY KEY (message, author, sender, emoji)
) WITHOUT ROWID;

-- The latest change of each ChangeKind to a message, such as an edit, a deletion or a pin. The columns are like those of reactions.
--   body   the new body of an edit, or the state of a pin
--   noted  when this device received it. Changes whose message never arrives are deleted by this time
CREATE TABLE changes (
  message BLOB NOT NULL, author BLOB NOT NULL, kind INTEGER NOT NULL, conversation TEXT NOT NULL,
  at INTEGER NOT NULL, change BLOB NOT NULL, body BLOB NOT NULL, noted INTEGER NOT NULL,
  PRIMARY KEY (message, author, kind)
) WITHOUT ROWID;
-- This finds the receipts that arrived before their message, for the condition isReceipt.
CREATE INDEX changes_early ON changes (noted) WHERE kind >= 5;
-- The condition is isPin.
CREATE INDEX changes_pins ON changes (conversation) WHERE kind = 4;

-- The unsent text of each conversation. The devices share drafts, and the latest one wins.
CREATE TABLE drafts (
  conversation TEXT PRIMARY KEY, text TEXT NOT NULL, changed_at INTEGER NOT NULL
) WITHOUT ROWID;

-- The senders and IDs of recently received mail, by which replays and duplicates are dropped.
CREATE TABLE seen (
  sender BLOB NOT NULL, id BLOB NOT NULL, at INTEGER NOT NULL, PRIMARY KEY (sender, id)
) WITHOUT ROWID;

-- Received mail whose claimed sender is not verified yet. It belongs to no conversation: see UnverifiedMessage.
--   seq         its sequence number in the account's mailbox
--   sender      the account that it claims to be from
--   envelope    the encrypted mail, for another attempt; NULL: it can never be verified
--   id          the message's ID; NULL in rows that earlier releases wrote
--   kept        the data that verifies it after its day key is erased: see account.Trial.Keep
--   expires_at  when it disappears; 0: it has no running timer
CREATE TABLE claims (
  seq         INTEGER PRIMARY KEY,
  sender      BLOB NOT NULL,
  text        TEXT NOT NULL,
  sent_at     INTEGER NOT NULL,
  received_at INTEGER NOT NULL,
  envelope    BLOB,
  id          BLOB,
  kept        BLOB,
  expires_at  INTEGER NOT NULL DEFAULT 0
);
CREATE INDEX claims_by_sender ON claims (sender, seq);
CREATE INDEX claims_expiring ON claims (expires_at) WHERE expires_at > 0;

-- Deliveries: everything that has to be stored in a mailbox. A row stays until a second replica confirms the store.
--   leg       the delivery's ID, which orders the deliveries to one peer
--   kind      a DeliveryKind, which determines the meaning of body
--   peer      the account or group whose mailbox it goes to
--   message   the ID of the message that it belongs to
--   sealed    the ciphertext, which every retry sends unchanged; NULL: it has to be encrypted
--   certs     the head of the recipient's certificate log, or the group's generation, that sealed was made for
--   due       the earliest time of the next attempt. Greater values mark it as held or acknowledged: see Held
--   attempts  how many attempts have failed; -1: none, but it was sent in a batch
--   acked_by  the storage node that acknowledged it, or the recipient if a receipt came first
--   sender_g  the generation of this account that authenticates sealed, if that is mail for an inbox
--   audience  of a text to a group: the row of audiences that it was last encrypted for; 0: not known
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
  attempts  INTEGER NOT NULL DEFAULT 0,
  acked_by  BLOB,
  sender_g  INTEGER NOT NULL DEFAULT 0,
  audience  INTEGER NOT NULL DEFAULT 0
);
-- This finds the unacknowledged deliveries without reading their large rows. The condition is unacked.
CREATE INDEX outbox_to_leave ON outbox (peer, leg, due) WHERE due <= 4611686018427387904;
-- The condition is isAcked.
CREATE INDEX outbox_acked ON outbox (due) WHERE due > 4611686018427387904;
CREATE INDEX outbox_of_message ON outbox (message);

-- The files that this device has uploaded to one-time mailboxes, or is uploading.
--   seed       derives the keys of those mailboxes, with which the file can also be deleted
--   mailboxes  their number
--   ttl        how many seconds the nodes keep the file; 0: as long as its message
--   stored     how many leading chunks are stored
--   stored_at  when the upload finished; 0: it has not
CREATE TABLE sent_files (
  file BLOB PRIMARY KEY, seed BLOB NOT NULL, mailboxes INTEGER NOT NULL,
  size INTEGER NOT NULL, ttl INTEGER NOT NULL DEFAULT 0,
  stored INTEGER NOT NULL DEFAULT 0, begun_at INTEGER NOT NULL DEFAULT 0, stored_at INTEGER NOT NULL DEFAULT 0
) WITHOUT ROWID;

-- The messages that refer to each of those files.
CREATE TABLE sent_file_uses (
  file BLOB NOT NULL, message BLOB NOT NULL, PRIMARY KEY (file, message)
) WITHOUT ROWID;

-- The keys and names of other accounts. The user's decisions about them are in the contacts document.
--   approved      a copy of that document's flag
--   named         another device of this account has written to them
--   name          their display name; name_at orders its versions
--   chain         their pinned certificates
--   certs_head    the sequence number of the newest certificate in their mailbox
--   knows_g       the newest generation of this account that their mail has shown them to know
--   floor_g       with floor_day, their newest day key that this device has used. No older one is accepted
--   record        their newest known day key record
--   told_at       the version of this account's name and picture that was last sent to them
--   before        their chain before their last recovery, which verifies a contest of that recovery
--   contested_at  when their last recovery was contested; 0: it was not
--   access        the seed of the access key that they gave this account; access_since orders its versions
--   logged_g      the newest generation of chain that their certificate log has shown
--   checked_at    when two replicas last showed the end of that log
--   unchecked_at  the storage time of their newest mail that still awaits a read of that log
CREATE TABLE peers (
  account      BLOB PRIMARY KEY,
  approved     INTEGER NOT NULL DEFAULT 0,
  named        INTEGER NOT NULL DEFAULT 0,
  name         TEXT NOT NULL DEFAULT '',
  name_at      INTEGER NOT NULL DEFAULT 0,
  chain        BLOB,
  certs_head   INTEGER NOT NULL DEFAULT 0,
  knows_g      INTEGER NOT NULL DEFAULT 0,
  floor_g      INTEGER NOT NULL DEFAULT 0,
  floor_day    INTEGER NOT NULL DEFAULT 0,
  record       BLOB,
  told_at      INTEGER NOT NULL DEFAULT 0,
  before       BLOB,
  contested_at INTEGER NOT NULL DEFAULT 0,
  access       BLOB,
  access_since INTEGER NOT NULL DEFAULT 0,
  logged_g     INTEGER NOT NULL DEFAULT 0,
  checked_at   INTEGER NOT NULL DEFAULT 0,
  unchecked_at INTEGER NOT NULL DEFAULT 0
) WITHOUT ROWID;

-- The changes of other accounts that matter for security, such as a recovery. g is the generation concerned.
CREATE TABLE peer_events (
  account BLOB NOT NULL, kind TEXT NOT NULL, g INTEGER NOT NULL, at INTEGER NOT NULL,
  PRIMARY KEY (account, kind, g)
) WITHOUT ROWID;

-- Profile pictures. An empty picture records a removal, so that an older one does not return.
CREATE TABLE pictures (account BLOB PRIMARY KEY, picture BLOB NOT NULL, at INTEGER NOT NULL);

-- The accounts whose certificates have to be fetched again: see CertRefresh.
--   contest    a received contest of a recovery that this device does not know yet
--   stored_at  when the mailbox stored that contest
CREATE TABLE looks (
  account BLOB PRIMARY KEY, contest BLOB, stored_at INTEGER NOT NULL DEFAULT 0
) WITHOUT ROWID;

-- The rows of the documents that the account's devices share: see package devicesync.
CREATE TABLE documents (key BLOB PRIMARY KEY, value BLOB NOT NULL) WITHOUT ROWID;

-- The changes to those documents that are in the account's mailbox and not yet in a snapshot.
CREATE TABLE deltas (
  seq INTEGER PRIMARY KEY, hash BLOB NOT NULL, size INTEGER NOT NULL, stored_at INTEGER NOT NULL
);

-- The history of the account's list of devices. by is the device that made the change, if that is known.
CREATE TABLE device_events (
  n INTEGER PRIMARY KEY, kind TEXT NOT NULL, device BLOB NOT NULL, at INTEGER NOT NULL, by BLOB,
  UNIQUE (kind, device, at)
);

-- The requests of new devices to be linked, which await approval. code is for the user to compare.
CREATE TABLE links (
  device BLOB PRIMARY KEY, code TEXT NOT NULL, label TEXT NOT NULL, asked_at INTEGER NOT NULL,
  request BLOB NOT NULL
) WITHOUT ROWID;

-- Messages from a history are inserted before all that arrived on this device, so seq starts high enough to leave room.
INSERT INTO sqlite_sequence (name, seq) VALUES ('messages', 4294967296);

-- The histories that this device sends to other devices of the account.
--   device  the recipient. For a repair it is the transfer's ID, because a device may get several at once
--   stage   counts up to HistoryDone
CREATE TABLE history_out (
  device BLOB PRIMARY KEY, manifest BLOB NOT NULL, stage INTEGER NOT NULL
) WITHOUT ROWID;

-- The plan of each of those histories, with one row for each chunk.
--   refs      the encoded list of the items that go into the chunk: see Ref
--   messages  the number of messages in it
--   sent      the chunk is stored
--   files     the bytes of files that it accounts for
CREATE TABLE history_chunks (
  device BLOB NOT NULL, n INTEGER NOT NULL, refs BLOB NOT NULL, messages INTEGER NOT NULL,
  sent INTEGER NOT NULL DEFAULT 0,
  files INTEGER NOT NULL DEFAULT 0,
  PRIMARY KEY (device, n)
) WITHOUT ROWID;

-- The histories that this device receives.
--   told_at   when the nodes stored the offer
--   cursor    the sequence number in the one-time mailbox up to which chunks are applied
--   floor     the local seq that stands for the sender's greatest; 0: the import has not started
--   messages  how many messages have arrived; files is the same for the bytes of files
--   have      one bit for each chunk that has arrived
--   chunks    their total number; 0: not known yet
CREATE TABLE history_in (
  transfer BLOB PRIMARY KEY, manifest BLOB NOT NULL, told_at INTEGER NOT NULL,
  stage INTEGER NOT NULL DEFAULT 0, cursor INTEGER NOT NULL DEFAULT 0, floor INTEGER NOT NULL DEFAULT 0,
  messages INTEGER NOT NULL DEFAULT 0, have BLOB NOT NULL DEFAULT x'', chunks INTEGER NOT NULL DEFAULT 0,
  files INTEGER NOT NULL DEFAULT 0
) WITHOUT ROWID;

-- The groups that this account knows as a member, a former member or an invitee.
--   since         when this device learned of the group
--   cursor        the sequence number in its mailbox up to which commits, messages and notices are applied
--   head_seq      that of the newest applied commit
--   admin_cursor  like cursor, for the notes and requests to the admins
--   leaving       this device has announced a departure that no admin has committed yet
--   warning       a problem with its log or mailbox, for the user
--   tail          the part of the mailbox that no second replica has confirmed: see core.Unconfirmed
--   membership    the encoded membership.Record
CREATE TABLE closed_groups (
  id           BLOB PRIMARY KEY,
  since        INTEGER NOT NULL,
  name         TEXT NOT NULL,
  cursor       INTEGER NOT NULL,
  head_seq     INTEGER NOT NULL,
  admin_cursor INTEGER NOT NULL,
  leaving      INTEGER NOT NULL,
  warning      TEXT NOT NULL,
  tail         BLOB,
  membership   BLOB
) WITHOUT ROWID;

-- The keys and members of each group, as package groups encodes them. They can be large and change far less often than the
-- cursors, so they have their own table.
CREATE TABLE group_states (grp BLOB PRIMARY KEY, state BLOB NOT NULL);

-- The changes to groups that were requested on this device and are not committed yet.
--   want   the encoded change
--   tried  the hash of the commit that may have been sent for it
--   cause  why the last attempt failed
CREATE TABLE group_changes (
  n INTEGER PRIMARY KEY AUTOINCREMENT, grp BLOB NOT NULL, want BLOB NOT NULL, since INTEGER NOT NULL,
  tried BLOB NOT NULL DEFAULT x'', cause TEXT NOT NULL DEFAULT ''
);

-- Requests to a group's admins, such as to join or to leave. held marks those that await an admin's approval.
CREATE TABLE group_asks (
  n INTEGER PRIMARY KEY AUTOINCREMENT, grp BLOB NOT NULL, kind TEXT NOT NULL, account BLOB NOT NULL,
  body BLOB NOT NULL, at INTEGER NOT NULL, held INTEGER NOT NULL, UNIQUE (grp, kind, body)
);

-- Scheduled tasks, at most one of each kind for a group: see GroupTask. note is the task's encoded data.
CREATE TABLE group_errands (
  grp BLOB NOT NULL, kind TEXT NOT NULL, due INTEGER NOT NULL, note BLOB NOT NULL, PRIMARY KEY (grp, kind)
) WITHOUT ROWID;

-- Received keys for entering a group, until they are used.
--   welcome  1: they are an admin's answer to a request to rejoin; 0: they come from another device of this account
CREATE TABLE group_handovers (
  n INTEGER PRIMARY KEY AUTOINCREMENT, grp BLOB NOT NULL, welcome INTEGER NOT NULL, body BLOB NOT NULL
);

-- The results of checking that a member's account vouches for its key in a group. joined identifies the membership.
CREATE TABLE group_vouches (
  grp BLOB NOT NULL, account BLOB NOT NULL, joined INTEGER NOT NULL, good INTEGER NOT NULL,
  PRIMARY KEY (grp, account, joined)
) WITHOUT ROWID;

-- The secrets of the group invitations that this device made. A link consists of the seed and the pin, which is NULL
-- until the invitation is published.
CREATE TABLE group_links (
  grp BLOB NOT NULL, serial INTEGER NOT NULL, seed BLOB NOT NULL, pin BLOB, PRIMARY KEY (grp, serial)
) WITHOUT ROWID;

-- The log of durable events: see events.go. Rows refer to messages instead of copying them.
--   message  the seq of a message, or 0; state is its State at that time
--   reader   the only consumer that gets the event; NULL: all do
CREATE TABLE events (
  seq INTEGER PRIMARY KEY, at INTEGER NOT NULL, kind TEXT NOT NULL, message INTEGER NOT NULL,
  state INTEGER NOT NULL, peer BLOB, device BLOB, by BLOB, text TEXT NOT NULL,
  reader TEXT
);

-- The named readers of that log, each with the last event that it has acknowledged.
CREATE TABLE consumers (name TEXT PRIMARY KEY, seq INTEGER NOT NULL, acked_at INTEGER NOT NULL) WITHOUT ROWID;

-- The events that a consumer could not process and has set aside.
CREATE TABLE aside (
  consumer TEXT NOT NULL, seq INTEGER NOT NULL, at INTEGER NOT NULL, cause TEXT NOT NULL,
  PRIMARY KEY (consumer, seq)
) WITHOUT ROWID;

-- The requests that stored the account's certificates and its groups' commits. They are sent again if the cluster loses
-- that data, as in a restore.
--   n       the generation of the certificate, or the index of the commit
--   signer  the secret key that signs the requests; empty if they carry a permit
CREATE TABLE journal (
  mailbox BLOB NOT NULL, n INTEGER NOT NULL, at INTEGER NOT NULL, signer BLOB, requests BLOB NOT NULL,
  PRIMARY KEY (mailbox, n)
);
CREATE INDEX journal_by_time ON journal (at);

-- Entries for the journal whose commits are not known to be in their group's log yet. hash is that of the commit.
CREATE TABLE proposals (
  n INTEGER PRIMARY KEY, mailbox BLOB NOT NULL, hash BLOB NOT NULL, at INTEGER NOT NULL, signer BLOB,
  requests BLOB NOT NULL
);

-- Own messages that the cluster has stored and for which no receipt has arrived. They are sent again if the mailbox loses
-- them. hash is that of the envelope, and expires is when the nodes delete it.
CREATE TABLE undelivered (
  message BLOB PRIMARY KEY, kind INTEGER NOT NULL, peer BLOB NOT NULL, sent_at INTEGER NOT NULL,
  body BLOB NOT NULL, hash BLOB NOT NULL, expires INTEGER NOT NULL, audience INTEGER NOT NULL DEFAULT 0
) WITHOUT ROWID;

-- The members and guests that a group had when a text in outbox or undelivered was encrypted: their IDs, sorted and joined.
CREATE TABLE audiences (id INTEGER PRIMARY KEY AUTOINCREMENT, accounts BLOB NOT NULL);

-- The audience of each edit of this account that was read from a group's mailbox, and when that was.
CREATE TABLE edit_audiences (edit BLOB PRIMARY KEY, audience INTEGER NOT NULL, at INTEGER NOT NULL) WITHOUT ROWID;

-- The recent commits of groups, which this device stores again after a loss.
--   n         the commit's index
--   seq       its number in the mailbox, and after that of its predecessor
--   admin     the seed of the admin key before it; empty if this device did not have that
--   complete  whether data has all of its slots, and slots how many
--   data      the commit and its slots, as they are staged for a repair
CREATE TABLE kept_commits (
  grp BLOB NOT NULL, n INTEGER NOT NULL, seq INTEGER NOT NULL, after INTEGER NOT NULL, at INTEGER NOT NULL, admin BLOB NOT NULL,
  complete INTEGER NOT NULL, slots INTEGER NOT NULL, data BLOB NOT NULL, PRIMARY KEY (grp, n)
);
CREATE INDEX kept_commits_by_time ON kept_commits (at);

-- The name of an account in a group's conversation, if it has no verified profile. It counts nowhere else.
--   passed  an admin has stated it; otherwise the member has
CREATE TABLE group_names (
  account BLOB NOT NULL, grp BLOB NOT NULL, name TEXT NOT NULL, passed INTEGER NOT NULL, PRIMARY KEY (account, grp)
) WITHOUT ROWID;

-- The username that another account shows, or under which the user found it.
--   shown_at    the time of the profile that showed it; 0: the user typed it
--   checked_at  when it was last compared with the name's record; 0: never
--   valid       that record named the account
CREATE TABLE usernames (
  account BLOB PRIMARY KEY, name TEXT NOT NULL, shown_at INTEGER NOT NULL, checked_at INTEGER NOT NULL,
  valid INTEGER NOT NULL
) WITHOUT ROWID;

-- The usernames that their holders offer to this account. seed derives the key that controls the name until it is accepted.
CREATE TABLE name_offers (sender BLOB NOT NULL, name TEXT NOT NULL, seed BLOB NOT NULL, UNIQUE (sender, name));

-- Own messages that are in the outbox of another device of the account.
CREATE TABLE queued_elsewhere (message BLOB PRIMARY KEY, device BLOB NOT NULL) WITHOUT ROWID;

-- Own messages that have expired on the nodes, and whose receipts may have expired too. The recipient is asked at due.
--   asked  the query was sent, and its answer is overdue at due
CREATE TABLE receipt_queries (
  message BLOB PRIMARY KEY, peer BLOB NOT NULL, due INTEGER NOT NULL, asked INTEGER NOT NULL
) WITHOUT ROWID;

-- The messages that were removed, were cleared or have expired, so that later edits and reactions are ignored. at is the
-- later of the times when the message was sent and received.
CREATE TABLE gone (
  message BLOB NOT NULL, author BLOB NOT NULL, at INTEGER NOT NULL, PRIMARY KEY (message, author)
) WITHOUT ROWID;

-- The edits of disappearing messages that have not arrived, each with the time at which the edit is deleted.
CREATE TABLE early_edits (
  message BLOB NOT NULL, author BLOB NOT NULL, expires_at INTEGER NOT NULL, PRIMARY KEY (message, author)
) WITHOUT ROWID;
