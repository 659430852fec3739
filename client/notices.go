package client

import (
	"time"

	"github.com/starling-swarm/starling/client/call"
	"github.com/starling-swarm/starling/client/internal/conv"
	"github.com/starling-swarm/starling/internal/ident"
)

// NoticeKind is the type of a Notice.
type NoticeKind string

// The kinds of notices.
const (
	NoticeCreated NoticeKind = NoticeKind(conv.NoticeCreated)
	NoticeAdded   NoticeKind = NoticeKind(conv.NoticeAdded) // Members accepted an admin's invitation
	// Members joined by a link, or this account joined.
	NoticeJoined  NoticeKind = NoticeKind(conv.NoticeJoined)
	NoticeRemoved NoticeKind = NoticeKind(conv.NoticeRemoved)
	NoticeLeft    NoticeKind = NoticeKind(conv.NoticeLeft)
	// Members are banned until they are added again.
	NoticeBanned    NoticeKind = NoticeKind(conv.NoticeBanned)
	NoticeRole      NoticeKind = NoticeKind(conv.NoticeRole) // Notice.Text is the new GroupRole
	NoticeRenamed   NoticeKind = NoticeKind(conv.NoticeRenamed)
	NoticeDescribed NoticeKind = NoticeKind(conv.NoticeDescribed)
	NoticePicture   NoticeKind = NoticeKind(conv.NoticePicture)
	NoticeTimer     NoticeKind = NoticeKind(conv.NoticeTimer) // Notice.Text is the time, "" for off
	NoticeDisbanded NoticeKind = NoticeKind(conv.NoticeDisbanded)
	NoticeInvited   NoticeKind = NoticeKind(conv.NoticeInvited)
	// Members lost their keys and rejoined as plain members.
	NoticeReturned NoticeKind = NoticeKind(conv.NoticeReturned)
	// This account cannot read the messages from Notice.From to Notice.Until, for example after a recovery.
	NoticeGap NoticeKind = NoticeKind(conv.NoticeGap)
	// The group has moved to a continued cluster.
	NoticeMoved NoticeKind = NoticeKind(conv.NoticeMoved)
	// Notice.Text says who can post from now on: "admins" or "all". See Group.AdminsOnly.
	NoticePosting NoticeKind = NoticeKind(conv.NoticePosting)
	// The row of a call, in any conversation. By is the caller.
	NoticeCall NoticeKind = NoticeKind(conv.NoticeCall)
)

// Notice describes a change of a group, or a call.
type Notice struct {
	Kind    NoticeKind
	By      ident.AccountID // the author of the change; zero: unknown
	Members []ident.AccountID
	Text    string       // the new name, description, role or timer
	Call    *call.Record // of NoticeCall

	From, Until time.Time // of NoticeGap
}
