package content

// PassesHold reports whether an encoded body is sent to a group although a removed member can read it. The announcement of a
// take-over and an admin's answer lead to the end of that hold. Like a deletion, they reveal nothing.
func PassesHold(raw []byte) bool {
	body, _ := DecodeBody(raw)
	return body.GetTakeOver() || body.GetGroupReturn() != nil || body.GetDeletion() != nil
}
