package sessionapi

import (
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/client/call"
)

// CallMedia are the parameters that call.start and call.answer share.
type CallMedia struct {
	In       []string      `json:"in" help:"files to send: Ogg Opus, WAV or .pcm, and IVF"`
	Out      []string      `json:"out" help:"files to record: .ogg or .pcm, and .ivf"`
	Video    bool          `json:"video" help:"ask for a video call although there is no video to send"`
	Duration time.Duration `json:"duration" help:"hang up so long after the call has connected"`
}

// CallStartRequest calls an account, or joins a group's call.
type CallStartRequest struct {
	Peer string `json:"peer" required:"true"`
	CallMedia
}

// CallAnswerRequest answers the call that rings.
type CallAnswerRequest struct {
	Wait time.Duration `json:"wait" help:"how long to wait for a call"`
	CallMedia
}

// CallMuteRequest mutes the current call.
type CallMuteRequest struct {
	Off bool `json:"off" help:"unmute"`
}

// CallListRequest lists calls.
type CallListRequest struct {
	Number int `json:"number" help:"how many past calls (default 20)"`
}

// CallInfo is this device's part in a call; kind call.
type CallInfo struct {
	ID           string            `json:"id" jsonschema:"of the call's row in the conversation"`
	Conversation string            `json:"conversation" jsonschema:"account ID or group ID"`
	Name         string            `json:"name" jsonschema:"of the account or group"`
	Outgoing     bool              `json:"outgoing"`
	Video        bool              `json:"video"`
	State        string            `json:"state" jsonschema:"see docs/reference/calls.md"`
	Reason       string            `json:"reason,omitempty" jsonschema:"why it ended; see docs/reference/calls.md"`
	StartedAt    Millis            `json:"started_at"`
	DurationMS   int64             `json:"duration_ms" jsonschema:"how long it has been connected"`
	Muted        bool              `json:"muted"`
	Relay        string            `json:"relay,omitempty" jsonschema:"the node that sees your address"`
	Transport    string            `json:"transport,omitempty" jsonschema:"udp or tls"`
	Notes        []string          `json:"notes" jsonschema:"protections that the cluster is too small for"`
	Participants []CallParticipant `json:"participants"`
}

// CallParticipant is another device in a call. The counters are of datagrams in the tunnel.
type CallParticipant struct {
	AccountID     string `json:"account_id"`
	Name          string `json:"name"`
	State         string `json:"state"`
	Muted         bool   `json:"muted"`
	Camera        bool   `json:"camera"`
	Screen        bool   `json:"screen"`
	RTTMS         int64  `json:"rtt_ms"`
	Sent          int64  `json:"sent"`
	Received      int64  `json:"received"`
	Lost          int64  `json:"lost"`
	BytesSent     int64  `json:"bytes_sent"`
	BytesReceived int64  `json:"bytes_received"`
	Lent          bool   `json:"lent,omitempty" jsonschema:"it uses the web app, whose relay sees more; see docs/use/calls.md"`
	Suspended     bool   `json:"suspended,omitempty" jsonschema:"its browser has interrupted the call"`
}

// CallOf returns the document for a call at a time, without names.
func CallOf(i call.Info, now time.Time) CallInfo {
	d := CallInfo{ID: i.ID.String(), Conversation: i.Peer.String(), Outgoing: i.Outgoing, Video: i.Video,
		State: string(i.State), Reason: string(i.Reason), StartedAt: Millis(i.StartedAt),
		DurationMS: i.Duration(now).Milliseconds(), Muted: i.Sending.Muted, Transport: i.Transport,
		Notes: append([]string{}, i.Notes...)}
	if !i.Relay.IsZero() {
		d.Relay = i.Relay.String()
	}
	d.Participants = convertAll(i.Participants, func(p call.Participant) CallParticipant {
		s := p.Stats
		return CallParticipant{AccountID: p.Account.String(), State: string(p.State), Muted: p.Sending.Muted,
			Camera: p.Sending.Camera, Screen: p.Sending.Screen, RTTMS: s.RTT.Milliseconds(), Sent: s.Sent,
			Received: s.Received, Lost: s.Lost, BytesSent: s.BytesSent, BytesReceived: s.BytesReceived,
			Lent: p.Lent, Suspended: p.Suspended}
	})
	return d
}

// Remarks returns what the user should know about the other participants.
func (d *CallInfo) Remarks() (lines []string) {
	for _, p := range d.Participants {
		if p.Lent {
			lines = append(lines, p.Name+" uses the web app: its relay cannot listen, but sees who is muted and "+
				"the headers of packets")
		}
		if p.Suspended {
			lines = append(lines, "the browser of "+p.Name+" has suspended the call")
		}
	}
	return lines
}

// CallRecord is the content of a call's row.
type CallRecord struct {
	Video   bool   `json:"video"`
	Outcome string `json:"outcome,omitempty" jsonschema:"see docs/reference/calls.md"`
	Seconds int64  `json:"seconds"`
}

func callRecordOf(n *client.Notice) *CallRecord {
	if n.Call == nil {
		return nil
	}
	return &CallRecord{n.Call.Video, string(n.Call.Outcome), int64(n.Call.Duration.Seconds())}
}

// Calls lists calls; kind call.list.
type Calls struct {
	Current *CallInfo   `json:"current" jsonschema:"the call that rings or is in progress on this device"`
	Groups  []GroupCall `json:"groups" jsonschema:"group calls that can be joined"`
	Past    []PastCall  `json:"past" jsonschema:"oldest first"`
}

// GroupCall is a call in progress in a group.
type GroupCall struct {
	GroupID string   `json:"group_id"`
	Name    string   `json:"name"`
	Members []string `json:"members" jsonschema:"account IDs of its participants"`
}

// PastCall is the row of a call.
type PastCall struct {
	ID           string `json:"id"`
	Conversation string `json:"conversation"`
	Name         string `json:"name" jsonschema:"of the account or group"`
	Caller       string `json:"caller"`
	StartedAt    Millis `json:"started_at"`
	Text         string `json:"text" jsonschema:"for people; the wording can change"`
	CallRecord
}

// PastCallOf returns the document for the row of a call in the conversation with the given name.
func PastCallOf(m client.Message, name string) PastCall {
	return PastCall{m.ID.String(), m.Conversation, name, m.From.String(), Millis(m.SentAt), m.Text,
		*callRecordOf(m.Notice)}
}

// GroupCallOf returns the document for the call of the group with the given name.
func GroupCallOf(r call.Room, name string) GroupCall {
	return GroupCall{r.Group.String(), name, accountStrings(r.Members)}
}

// EchoTest is the result of a test call; kind call.echo-test.
type EchoTest struct {
	CallInfo
	ConnectMS  int64   `json:"connect_ms"`
	Similarity float64 `json:"similarity" jsonschema:"of the returned speech; above 0.85 is good"`
}
