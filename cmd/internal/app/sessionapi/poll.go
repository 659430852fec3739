package sessionapi

import "github.com/starling-swarm/starling/client"

// PollCreateRequest sends a poll.
type PollCreateRequest struct {
	Peer     string   `json:"peer" required:"true" help:"the conversation"`
	Question string   `json:"question" required:"true"`
	Options  []string `json:"options" required:"true" help:"2 to 12 different answers"`
	Multiple bool     `json:"multiple" help:"a voter may choose several options"`
	ID       string   `json:"id" help:"a UUID of your choice; a poll that is repeated with it is sent once"`
	Wait     string   `json:"wait" help:"queued (default), stored, delivered or read"`
}

// PollVoteRequest replaces the account's vote.
type PollVoteRequest struct {
	Message string `json:"message" required:"true"`
	Options []int  `json:"options" help:"numbers from 1; none withdraws the vote"`
}

// Poll is a poll with its votes.
type Poll struct {
	Question string       `json:"question"`
	Multiple bool         `json:"multiple" jsonschema:"a voter may choose several options"`
	Closed   bool         `json:"closed" jsonschema:"the votes are the result that the author reported"`
	Options  []PollOption `json:"options"`
}

// PollOption is an answer to a poll.
type PollOption struct {
	Text   string   `json:"text"`
	Votes  int      `json:"votes"`
	Voters []string `json:"voters" jsonschema:"account IDs"`
}

// PollMessage is a poll with the identity of its message; kind poll.
type PollMessage struct {
	ID           string `json:"id"`
	Short        string `json:"short"`
	Conversation string `json:"conversation"`
	From         string `json:"from"`
	Poll
}

// PollMessageOf returns the document for a message that is a poll.
func PollMessageOf(m client.Message) PollMessage {
	d := PollMessage{ID: m.ID.String(), Short: ShortRef(m), Conversation: m.Conversation, From: m.From.String()}
	if m.Poll != nil {
		d.Poll = *pollOf(m.Poll)
	}
	return d
}

func pollOf(p *client.Poll) *Poll {
	if p == nil {
		return nil
	}
	d := &Poll{Question: p.Question, Multiple: p.Multiple, Closed: p.Closed}
	for _, o := range p.Options {
		d.Options = append(d.Options, PollOption{Text: o.Text, Votes: len(o.Voters), Voters: accountStrings(o.Voters)})
	}
	return d
}
