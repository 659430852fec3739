package store

import (
	"github.com/ncruces/go-sqlite3"

	"github.com/starling-swarm/starling/internal/envelope"
)

// messageCounts holds a conversation's number of received messages per block of 4,096 mailbox sequence
// numbers. The read position is in the documents and can change on any device, so the counts do not depend on
// it. Triggers maintain them on every write; Salvage does not copy them.
const messageCounts = countsTable + countTriggers

const countsTable = `
CREATE TABLE message_counts (
  conversation TEXT NOT NULL, block INTEGER NOT NULL, messages INTEGER NOT NULL, mentions INTEGER NOT NULL,
  PRIMARY KEY (conversation, block)
) WITHOUT ROWID;
INSERT INTO message_counts SELECT conversation, mailbox_seq >> 12, count(*), sum(mentioned) FROM messages
  WHERE mine = 0 AND deleted = 0 AND notice = 0 GROUP BY 1, 2;
`

const countTriggers = `
CREATE TRIGGER message_counts_insert AFTER INSERT ON messages BEGIN` + countNew + `END;
CREATE TRIGGER message_counts_delete AFTER DELETE ON messages BEGIN` + uncountOld + `END;
CREATE TRIGGER message_counts_update AFTER UPDATE OF mailbox_seq, deleted, mentioned, folded ON messages
  WHEN (old.mailbox_seq, old.deleted, old.mentioned, old.folded) <> (new.mailbox_seq, new.deleted, new.mentioned, new.folded)
  BEGIN` + uncountOld + countNew + `END;
`

// addFolded is a part of schema33. It counts anew, so the earlier migration that adds countsTable needs no triggers.
const addFolded = `
ALTER TABLE messages ADD COLUMN folded INTEGER NOT NULL DEFAULT 0;
DROP INDEX messages_by_mailbox;
CREATE INDEX messages_by_mailbox ON messages (conversation, mailbox_seq, deleted, notice, mentioned, folded)
  WHERE mine = 0;
DROP TRIGGER IF EXISTS message_counts_insert;
DROP TRIGGER IF EXISTS message_counts_delete;
DROP TRIGGER IF EXISTS message_counts_update;
DROP TABLE message_counts;` + messageCounts

const countNew = `
  INSERT INTO message_counts SELECT new.conversation, new.mailbox_seq >> 12, 1, new.mentioned
    WHERE new.mine = 0 AND new.deleted = 0 AND new.notice = 0 AND new.folded = 0
    ON CONFLICT DO UPDATE SET messages = messages + 1, mentions = mentions + excluded.mentions;
`

const uncountOld = `
  UPDATE message_counts SET messages = messages - 1, mentions = mentions - old.mentioned
    WHERE conversation = old.conversation AND block = old.mailbox_seq >> 12
    AND old.mine = 0 AND old.deleted = 0 AND old.notice = 0 AND old.folded = 0;
  DELETE FROM message_counts WHERE conversation = old.conversation AND block = old.mailbox_seq >> 12
    AND messages = 0;
`

// countUnread counts the messages after readUpTo in its block, and adds the counts of all later blocks.
func (tx *Tx) countUnread(r *ConversationRow, readUpTo envelope.Seq) {
	tx.Query("SELECT count(*), sum(mentioned) FROM messages WHERE conversation = ?1 AND mine = 0 "+
		"AND mailbox_seq > ?2 AND mailbox_seq <= (?2 | 4095) AND deleted = 0 AND notice = 0 AND folded = 0 UNION ALL "+
		"SELECT sum(messages), sum(mentions) FROM message_counts WHERE conversation = ?1 AND block > (?2 >> 12)",
		[]any{r.ID, readUpTo}, func(s *sqlite3.Stmt) bool {
			r.Unread, r.Mentions = r.Unread+s.ColumnInt(0), r.Mentions+s.ColumnInt(1)
			return true
		})
}
