package content

import (
	"google.golang.org/protobuf/proto"

	"github.com/starling-swarm/starling/internal/ident"
	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

// Notifies reports whether an encoded body should cause a push notification, and whether it begins a call. Messages,
// invitations to groups and calls do. Changes to messages, receipts and the other signals of a call do not.
func Notifies(body []byte) (notifies, call bool) {
	b := new(bodyv1.Body)
	if proto.Unmarshal(body, b) != nil {
		return false, false
	}
	signal := b.GetNotice().GetSignal()
	entersGroupCall := signal.GetKind() == bodyv1.CallSignal_KIND_JOIN && signal.GetRecord() != nil
	call = b.GetCallSignal().GetKind() == bodyv1.CallSignal_KIND_OFFER || entersGroupCall
	return call || b.GetText() != nil || len(b.GetGroupInvitation().GetInvitation()) > 0, call
}

// Greets reports whether a body makes two accounts contacts, or says that they are.
func Greets(body *bodyv1.Body) bool {
	return body.GetInvited() != nil || body.GetRequestResponse() != nil
}

// AboutJoining returns the group of an encoded body that asks to rejoin it, or says that its recipient was let in.
// Such a body notifies too.
func AboutJoining(body []byte) (id ident.GroupID, ok bool) {
	b := new(bodyv1.Body)
	if proto.Unmarshal(body, b) != nil {
		return id, false
	}
	r := b.GetGroupReturn()
	if len(r.GetGroupId()) != len(id) || r.GetEnded() != 0 || r.GetReminder() || r.GetWantsDayKeys() || len(r.GetDayKeys()) > 0 ||
		len(r.GetPins()) > 0 {
		return id, false
	}
	return ident.GroupID(r.GetGroupId()), true
}
