package calls

import (
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/starling-swarm/starling/client/call"
	"github.com/starling-swarm/starling/client/internal/content"
	"github.com/starling-swarm/starling/client/internal/conv"
	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/devicesync"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

// Each device merges every record of a call that it sees: its own, those in the other account's signals, and
// those that its sibling devices copy to it. Merging is commutative, so all devices end with the same row.

var outcomes = map[call.Outcome]bodyv1.CallRecord_Outcome{
	call.OutcomeMissed:    bodyv1.CallRecord_OUTCOME_MISSED,
	call.OutcomeBusy:      bodyv1.CallRecord_OUTCOME_BUSY,
	call.OutcomeDeclined:  bodyv1.CallRecord_OUTCOME_DECLINED,
	call.OutcomeAnswered:  bodyv1.CallRecord_OUTCOME_ANSWERED,
	call.OutcomeFailed:    bodyv1.CallRecord_OUTCOME_FAILED,
	call.OutcomeCompleted: bodyv1.CallRecord_OUTCOME_COMPLETED,
}

// A row is one record of a call, with its place.
type row struct {
	id         ident.MessageID
	peer       ident.Peer
	caller     ident.AccountID
	seq        envelope.Seq // in the conversation's mailbox; 0: unknown
	record     *bodyv1.CallRecord
	timer      *bodyv1.Timer // of a group
	request    bool          // the caller is no contact
	updateOnly bool          // the call is withheld history, or another account claims that this one has called
}

func (c *Call) record(outcome bodyv1.CallRecord_Outcome) *bodyv1.CallRecord {
	return &bodyv1.CallRecord{Outcome: outcome, Video: c.video, StartedAt: int64(c.startedAt)}
}

func (c *Call) row(record *bodyv1.CallRecord) row {
	r := row{id: c.id, peer: c.peer, caller: c.e.core.Me, seq: c.seq, record: record}
	if !c.outgoing {
		r.caller = c.members[0].account
	}
	return r
}

func (r row) notice() (*bodyv1.Notice, []byte) {
	n := &bodyv1.Notice{Kind: bodyv1.Notice_KIND_CALL, By: r.caller[:], Call: r.record}
	body, _ := proto.Marshal(&bodyv1.Body{Kind: &bodyv1.Body_Notice{Notice: n}}) // it has no strings
	return n, body
}

// saveRow merges a record into the conversation. With share it also copies it to the account's other devices.
func (e *Calls) saveRow(tx *store.Tx, fx *core.Effects, r row, share bool) {
	if share && e.core.Keys.ManyDevices() {
		e.queueCopy(tx, fx, r)
	}
	conversation := r.peer.String()
	old, exists := tx.MessageOf(r.caller, r.id)
	body, _ := content.DecodeBody(old.Body)
	before := body.GetNotice().GetCall()
	switch outcome, seconds := r.record.GetOutcome(), r.record.GetSeconds(); {
	case exists && (before == nil || old.Conversation != conversation), !exists && r.updateOnly:
	case outcome == bodyv1.CallRecord_OUTCOME_SUPERSEDED:
		if !r.updateOnly && before.GetOutcome() <= bodyv1.CallRecord_OUTCOME_BUSY {
			removal := &bodyv1.Removal{Messages: conv.Refs(conv.Ref{Author: r.caller, ID: r.id})}
			e.convs.ApplyChange(tx, fx, conv.Origin{By: e.core.Me, Conversation: conversation,
				Stamp: store.Stamp{At: unixms.Of(fx.Now), Change: r.id}},
				&bodyv1.Body{Kind: &bodyv1.Body_Removal{Removal: removal}}, nil)
		}
	case outcome < 0 || outcome > bodyv1.CallRecord_OUTCOME_COMPLETED:
	case !exists:
		e.addRow(tx, fx, r)
	case outcome > before.GetOutcome() || seconds > before.GetSeconds():
		before.Outcome, before.Seconds = max(outcome, before.Outcome), max(seconds, before.Seconds)
		r.record = before
		notice, raw := r.notice()
		old.Text, old.Body = e.convs.NoticeText(tx, old.Conversation, conv.NoticeOf(notice)), raw
		tx.SetText(old.Seq, old.Text, old.Body)
		e.convs.EmitUpdate(tx, fx, old)
	}
}

func (e *Calls) addRow(tx *store.Tx, fx *core.Effects, r row) {
	n, body := r.notice()
	notice, at := conv.NoticeOf(n), unixms.Time(r.record.GetStartedAt())
	m := store.Message{ID: r.id, Sender: r.caller, Conversation: r.peer.String(), Body: body,
		Text: e.convs.NoticeText(tx, r.peer.String(), notice), SentAt: at, StoredAt: at, ReceivedAt: unixms.Of(fx.Now),
		HandedOut: true, Notice: true, Request: r.request, MailboxSeq: max(r.seq, 1)}
	if peer, direct := r.peer.(ident.AccountID); direct {
		// Nobody reads a notice, so its timer begins with the call.
		if r.timer = e.convs.ExpireOf(tx, peer, nil); r.timer != nil {
			r.timer.Mode = bodyv1.Timer_MODE_AFTER_SEND
		}
		if r.caller == e.core.Me {
			m.Mine, m.State, m.MailboxSeq = true, store.StateStored, 0
		} else if notice.Call.Missed() {
			m.Notice = false // so that it counts as unread
		}
	}
	if !e.convs.AddMessage(tx, fx, &m, r.timer) {
		return
	}
	if m.Request && !e.core.Setting(tx, devicesync.SettingRequests) {
		e.convs.EmitUpdate(tx, fx, m)
	} else {
		fx.Emit(core.Event{Kind: core.EventNotice, Row: &m, Conversation: m.Conversation})
	}
}

// queueCopy sends a record to the account's other devices.
func (e *Calls) queueCopy(tx *store.Tx, fx *core.Effects, r row) {
	_, body := r.notice()
	at := unixms.Of(fx.Now)
	sent := account.SentCopy{To: r.peer.Key(), ID: r.id, SentAt: at, Body: body}
	tx.AddDelivery(&store.Delivery{Kind: store.DeliveryCall, Peer: e.core.Me.Key(), SentAt: at,
		Body: sent.Encode(), Due: e.core.CopyDue(tx, at)})
	fx.Kick(e.core.Me)
}

// HandleCopy applies a record from another device of the account.
func (e *Calls) HandleCopy(tx *store.Tx, fx *core.Effects, b []byte, _ unixms.Time) error {
	sent, err := account.DecodeSentCopy(b)
	if err != nil {
		return nil
	}
	body, ok := content.DecodeBody(sent.Body)
	n := body.GetNotice()
	if !ok || n.GetCall() == nil || len(n.GetBy()) == 0 {
		return nil
	}
	if sent.To[0] != ident.AccountType {
		e.silence(tx, fx, sent.ID)
		return tx.Err()
	}
	e.saveRow(tx, fx, row{id: sent.ID, peer: ident.AccountID(sent.To), caller: ident.AccountID(n.GetBy()),
		record: n.GetCall(), updateOnly: e.core.Withheld(tx, sent.SentAt)}, false)
	fx.Then(func() {
		e.locked(func() { // the caller normally stops the ringing sooner, unless it has died
			if c := e.current; c != nil && c.id == sent.ID && c.state() == call.Ringing {
				m := c.members[0]
				m.PeerEnded(time.Now(), m.Peer, conv.OutcomeOf(n.GetCall().GetOutcome()))
				c.settle()
			}
		})
	})
	return tx.Err()
}
