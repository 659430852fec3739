package content

import "strings"

// A mark is a fact about a message that is stored like a removed reaction. So it reaches the account's other devices, and ends
// with its message. No reaction in a body may have the form of one.
const (
	markPrefix = "mark:"
	// MarkRead says that its sender has read one of the account's messages in a group.
	MarkRead = markPrefix + "read"
	// MarkPassedOn says that the account has a group's message only from the mark's sender, an admin.
	MarkPassedOn = markPrefix + "passed"
)

func isMark(emoji string) bool { return strings.HasPrefix(emoji, markPrefix) }
