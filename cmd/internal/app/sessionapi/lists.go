package sessionapi

import "github.com/starling-swarm/starling/client"

// convertAll converts each item. The result is never nil, so it is encoded as an array.
func convertAll[T, D any](items []T, convert func(T) D) []D {
	out := make([]D, len(items))
	for i, item := range items {
		out[i] = convert(item)
	}
	return out
}

// ContactsOf returns the document for a list of contacts.
func ContactsOf(all []client.Contact) Contacts { return Contacts{convertAll(all, ContactOf)} }

// ConversationsOf returns the document for a list of conversations.
func ConversationsOf(all []client.Conversation) Conversations {
	return Conversations{convertAll(all, ConversationOf)}
}

// ConsumersOf returns the document for a list of consumers.
func ConsumersOf(all []client.ConsumerStatus) Consumers {
	return Consumers{convertAll(all, ConsumerOf)}
}

// ScheduleOf returns the document for a list of scheduled messages.
func ScheduleOf(all []client.Scheduled) Schedule { return Schedule{convertAll(all, ScheduledOf)} }

// RequestsOf returns the document for a list of message requests.
func RequestsOf(all []client.Request) Requests {
	return Requests{convertAll(all, func(r client.Request) Request {
		return Request{AccountID: r.Contact.ID.String(), Name: r.Contact.Name, Username: r.Contact.Username,
			Messages: r.Messages,
			LastAt:   Millis(r.Last.SentAt), Text: r.Last.Text, Claimed: r.Claimed}
	})}
}

// GroupLinksOf returns the document for the open links of a group.
func GroupLinksOf(g client.Group) GroupLinks {
	return GroupLinks{GroupID: g.ID.String(), Links: convertAll(g.Links, GroupLinkOf)}
}

// AttachmentListOf returns the document for the attachments of some messages.
func AttachmentListOf(messages []client.Message) Attachments {
	doc := Attachments{Attachments: []AttachmentOfMessage{}}
	for _, m := range messages {
		doc.Attachments = append(doc.Attachments, AttachmentsOf(m)...)
	}
	return doc
}
