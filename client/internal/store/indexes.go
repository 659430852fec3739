package store

// Conditions of partial indexes. SQLite uses such an index only if a query repeats its condition literally.
const (
	// inGroups selects the messages of groups, whose IDs begin with groupPrefix.
	inGroups = "conversation >= '03' AND conversation < '04'"
	// isCall selects a body that is a notice (field 22) of under 128 bytes, whose kind is 15.
	isCall = "substr(body, 1, 2) = x'b201' AND substr(body, 4, 2) = x'080f'"
	// isAcked selects the deliveries that unacked does not.
	isAcked = "due > 4611686018427387904"
	// isPin selects ChangePin.
	isPin = "kind = 4"
	// isUnsent selects StateQueued and StateFailed.
	isUnsent = "state IN (1, 5)"
)

// schema37 adds indexes for everyday queries that read a whole conversation or table.
const schema37 = `
CREATE INDEX messages_unverified ON messages (conversation, sender) WHERE unverified = 1;
CREATE INDEX messages_of_calls ON messages (placed, mailbox_seq, id) WHERE ` + isCall + `;
CREATE INDEX messages_unsent ON messages (conversation, placed) WHERE ` + isUnsent + `;
CREATE INDEX changes_pins ON changes (conversation) WHERE ` + isPin + `;
CREATE INDEX outbox_acked ON outbox (due) WHERE ` + isAcked + `;
CREATE INDEX journal_by_time ON journal (at);
CREATE INDEX kept_commits_by_time ON kept_commits (at);
`
