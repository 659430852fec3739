package service

import (
	"slices"

	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
	"github.com/starling-swarm/starling/cmd/internal/app/view"
)

// The results that several methods share.
var (
	accountDoc        = document("account", sessionapi.AccountOf)
	attachmentsDoc    = document("attachment.list", sessionapi.AttachmentListOf)
	contactDoc        = document("contact", sessionapi.ContactOf)
	conversationDoc   = document("conversation", sessionapi.ConversationOf)
	consumerDoc       = change(document("events.consumer", sessionapi.ConsumerOf))
	deviceDoc         = change(document("device", sessionapi.DeviceOf))
	messageDoc        = document("message", sessionapi.MessageOf)
	messageDetailsDoc = document("message", func(d MessageDetails) sessionapi.Message {
		m := sessionapi.MessageOf(d.Message)
		m.Readers = sessionapi.ReadersOf(d.Readers)
		return m
	})
	netDoc       = document("net.status", sessionapi.NetStatusOf)
	pollDoc      = document("poll", sessionapi.PollMessageOf)
	receiptDoc   = document("message.sent", sessionapi.SentOf)
	scheduledDoc = document("schedule", sessionapi.ScheduledOf)
	settingDoc   = document("setting", itself[sessionapi.Setting])
	syncDoc      = document("sync.status", sessionapi.SyncStatusOf)

	groupDoc = document("group", func(g view.Group) sessionapi.Group {
		return sessionapi.GroupOf(g.Group, g.Called)
	})
	savedDoc = document("attachment.saved",
		func(f Saved) sessionapi.SavedAttachment { return sessionapi.SavedOf(f.Attachment, f.Path) })
	sentDoc = document("message.sent", func(s Sent) sessionapi.Sent {
		doc := sessionapi.SentOf(s.Receipt)
		doc.Existed = s.Existed
		return doc
	})

	sentOrScheduledDoc = result[Sent]{single, slices.Concat(receiptDoc.types, scheduledDoc.types),
		func(s Sent) []Document {
			if s.Scheduled != nil {
				return scheduledDoc.documents(*s.Scheduled)
			}
			return sentDoc.documents(s)
		}}
)

func verificationOf(s Safety) sessionapi.Verification {
	return sessionapi.Verification{AccountID: s.Account.String(), SafetyNumber: s.Number, Theirs: s.Theirs,
		Mine: s.Mine, Since: sessionapi.Millis(s.Since), Recovered: s.Recovered, Contested: s.Contested,
		Verified: s.Verified}
}

func groupsOf(l GroupList) sessionapi.Groups {
	doc := sessionapi.Groups{Groups: []sessionapi.Group{}}
	for _, g := range l.Groups {
		doc.Groups = append(doc.Groups, sessionapi.GroupOf(g, l.Called))
	}
	return doc
}

func linksOf(g view.Group) sessionapi.GroupLinks { return sessionapi.GroupLinksOf(g.Group) }

func newLinkOf(l NewLink) sessionapi.GroupLinkMade {
	return sessionapi.GroupLinkMade{GroupID: l.Group.ID.String(), GroupLink: sessionapi.GroupLinkOf(l.Link)}
}
