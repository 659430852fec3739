package store

import (
	"github.com/ncruces/go-sqlite3"

	"github.com/starling-swarm/starling/internal/unixms"
)

// messageTimes keeps for each conversation a time that none of its messages is placed after. It is rounded up
// by about a minute, so that few messages have to write it, and it goes with the messages: those that have
// disappeared leave no time behind. Triggers keep it, as they do messageCounts.
const messageTimes = `
CREATE TABLE message_times (conversation TEXT PRIMARY KEY, newest INTEGER NOT NULL) WITHOUT ROWID;
INSERT INTO message_times SELECT conversation, max(placed) | 65535 FROM messages GROUP BY 1;
CREATE TRIGGER message_times_insert AFTER INSERT ON messages BEGIN` + raiseTime + `END;
CREATE TRIGGER message_times_update AFTER UPDATE OF sent_at, stored_at ON messages
  WHEN new.placed > old.placed BEGIN` + raiseTime + `END;
CREATE TRIGGER message_times_delete AFTER DELETE ON messages BEGIN
  DELETE FROM message_times WHERE conversation = old.conversation;
  INSERT INTO message_times SELECT conversation, placed | 65535 FROM messages
    WHERE conversation = old.conversation ORDER BY placed DESC LIMIT 1;
END;
`

const raiseTime = `
  INSERT INTO message_times VALUES (new.conversation, new.placed | 65535)
    ON CONFLICT DO UPDATE SET newest = excluded.newest WHERE newest < excluded.newest;
`

// ConversationTimes returns, for each conversation that has messages, a time that none of them is placed
// after. It reads no message.
func (tx *Tx) ConversationTimes() map[string]unixms.Time {
	times := map[string]unixms.Time{}
	tx.Query("SELECT conversation, newest FROM message_times", nil, func(s *sqlite3.Stmt) bool {
		times[s.ColumnText(0)] = timeOf(s, 1)
		return true
	})
	return times
}
