package store

import (
	"testing"

	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
	"github.com/starling-swarm/starling/internal/unixms"
)

// TestClaimsAreBounded floods one friend's name, and then those of strangers.
func TestClaimsAreBounded(t *testing.T) {
	testenv.Extended(t)
	db := fresh(t)
	friend, seq := ident.AccountID{ident.AccountType}, envelope.Seq(0)
	claim := func(tx *Tx, sender ident.AccountID) {
		seq++
		tx.AddUnverified(UnverifiedMessage{Seq: seq, Sender: sender, Text: "x", ReceivedAt: unixms.Time(seq),
			Envelope: []byte{1}})
	}
	must(t, db.Update(func(tx *Tx) error {
		tx.SavePeer(&Peer{Account: friend, Approved: true})
		for range maxUnverifiedPerSender + 1 {
			claim(tx, friend)
		}
		if all := tx.UnverifiedFrom(friend); len(all) != maxUnverifiedPerSender || all[0].Seq != 2 {
			t.Errorf("in a friend's name: got %d claims from %d on, want %d from 2 on", len(all), all[0].Seq,
				maxUnverifiedPerSender)
		}
		for i := range maxUnverified {
			claim(tx, ident.AccountID{ident.AccountType, 1, byte(i)})
		}
		all := 0
		for _, r := range tx.UnverifiedRows() {
			all += r.Count
		}
		if n := len(tx.UnverifiedFrom(friend)); n != maxUnverifiedPerSender || all != maxUnverified {
			t.Errorf("after a flood in strangers' names: got %d of a friend and %d in all, want %d and %d", n,
				all, maxUnverifiedPerSender, maxUnverified)
		}
		tx.ForgetUnverified(unixms.Time(seq))
		if rows := tx.UnverifiedRows(); len(rows) != 1 || rows[0].Last.Seq != seq {
			t.Errorf("once all but the newest are old: got %+v, want the newest", rows)
		}
		return tx.Err()
	}))
}

// TestOldConversationsLoseUnverifiedMessages migrates a store that showed unverified messages in conversations.
func TestOldConversationsLoseUnverifiedMessages(t *testing.T) {
	db := fresh(t)
	m, proven := newMessage(1, "claimed"), newMessage(1, "true")
	m.Unverified, m.MailboxSeq = true, 7
	must(t, db.Update(func(tx *Tx) error {
		tx.AddMessage(m)
		tx.AddMessage(proven)
		for _, later := range []string{"INDEX messages_placed", "INDEX messages_placed_in", "INDEX messages_by_mailbox",
			"INDEX changes_early", "INDEX messages_unverified", "INDEX messages_of_calls", "INDEX messages_unsent",
			"INDEX changes_pins", "INDEX outbox_acked", "TRIGGER digest_sums_text", "TABLE digest_sums",
			"INDEX messages_with_files", "TABLE claims", "TABLE sent_files", "TABLE sent_file_uses",
			"TABLE pictures", "TABLE events", "TABLE consumers", "TABLE aside",
			"INDEX outbox_to_leave", "INDEX outbox_of_message", "INDEX messages_with_timer",
			"TRIGGER messages_text_update", "TRIGGER messages_text_delete", "TABLE messages_text_upto",
			"TRIGGER messages_text_insert", "TABLE messages_text_words", "TABLE messages_text_filters",
			"TRIGGER message_files_insert", "TRIGGER message_files_update", "TRIGGER message_files_stored",
			"TRIGGER message_files_delete", "TABLE message_files", "TABLE released_files",
			"TRIGGER message_counts_insert", "TRIGGER message_counts_delete", "TRIGGER message_counts_update",
			"TABLE message_counts", "TRIGGER message_times_insert", "TRIGGER message_times_update",
			"TRIGGER message_times_delete", "TABLE message_times", "TABLE journal", "TABLE undelivered",
			"TABLE usernames", "TABLE name_offers", "TABLE queued_elsewhere", "TABLE receipt_queries",
			"TRIGGER record_sums_message_insert", "TRIGGER record_sums_message_update",
			"TRIGGER record_sums_message_delete", "TRIGGER record_sums_change_insert",
			"TRIGGER record_sums_change_update", "TRIGGER record_sums_change_delete",
			"TRIGGER record_sums_reaction_insert", "TRIGGER record_sums_reaction_update", "TABLE record_sums",
			"INDEX changes_deletions", "TABLE gone", "TABLE early_edits", "TABLE proposals", "TABLE audiences",
			"TABLE edit_audiences", "TABLE kept_commits", "TABLE group_names"} {
			tx.Exec("DROP " + later)
		}
		for _, later := range []string{"messages DROP COLUMN placed", "history_chunks DROP COLUMN files",
			"history_in DROP COLUMN files", "peers DROP COLUMN logged_g", "peers DROP COLUMN checked_at",
			"peers DROP COLUMN unchecked_at", "outbox DROP COLUMN sender_g", "outbox DROP COLUMN audience",
			"messages DROP COLUMN folded"} {
			tx.Exec("ALTER TABLE " + later)
		}
		for _, earlier := range []string{"status", "invitation", "keys", "request", "asked", "past", "cause"} {
			tx.Exec("ALTER TABLE closed_groups ADD COLUMN " + earlier)
		}
		tx.Exec("CREATE INDEX messages_by_mailbox ON messages (conversation, mailbox_seq) WHERE mine = 0")
		tx.Exec("CREATE TABLE messages_text (text)")
		tx.Exec("CREATE TABLE unverified (seq INTEGER PRIMARY KEY, sender BLOB NOT NULL, envelope BLOB NOT NULL)")
		tx.Exec("INSERT INTO unverified VALUES (7, ?, x'01'), (8, ?, x'02')", m.Sender[:], m.Sender[:])
		return tx.Err()
	}))
	must(t, db.conn.Exec("PRAGMA user_version=8"))
	must(t, db.migrate(8, schemaVersion))
	must(t, db.View(func(tx *Tx) error {
		all, err := tx.Messages(Query{})
		if len(all) != 1 || all[0].Text != "true" {
			t.Errorf("messages: got %+v, want the true one", all)
		}
		if c := tx.UnverifiedFrom(m.Sender); len(c) != 2 || c[0].Text != "claimed" ||
			len(c[1].Envelope) != 1 {
			t.Errorf("claims: got %+v, want two", c)
		}
		return err
	}))
}
