package store

import (
	"github.com/ncruces/go-sqlite3"

	"github.com/starling-swarm/starling/internal/unixms"
)

// messageTimes holds, for each conversation, an upper bound on its messages' Placed. It is rounded up by
// about a minute, so that few messages update it, and recomputed on deletion, so that expired messages leave
// no trace. Triggers maintain it, as they do messageCounts.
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

// ConversationTimes returns an upper bound on Placed for each conversation with messages. It reads no
// messages.
func (tx *Tx) ConversationTimes() map[string]unixms.Time {
	times := map[string]unixms.Time{}
	tx.Query("SELECT conversation, newest FROM message_times", nil, func(s *sqlite3.Stmt) bool {
		times[s.ColumnText(0)] = timeOf(s, 1)
		return true
	})
	return times
}
