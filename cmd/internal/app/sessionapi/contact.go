package sessionapi

import "github.com/starling-swarm/starling/client"

// Contacts lists an account's contacts; kind contact.list.
type Contacts struct {
	Contacts []Contact `json:"contacts"`
}

// Contact is one contact; kind contact.
type Contact struct {
	AccountID string         `json:"account_id"`
	Name      string         `json:"name"`
	Nick      string         `json:"nick"`
	Username  string         `json:"username,omitempty"` // without the @; verified
	Approved  bool           `json:"approved"`
	Blocked   bool           `json:"blocked"`
	Verified  bool           `json:"verified"`
	Deleted   bool           `json:"deleted,omitempty"` // by its owner
	Events    []ContactEvent `json:"events"`
}

// ContactEvent is something that happened to a contact's account: recovered, contested, deleted.
type ContactEvent struct {
	Kind string `json:"kind"`
	At   Millis `json:"at"`
}

// ContactOf returns the document for a contact.
func ContactOf(p client.Contact) Contact {
	d := Contact{AccountID: p.ID.String(), Name: p.Name, Nick: p.Nick, Username: p.Username,
		Approved: p.Approved,
		Blocked:  p.Blocked,
		Verified: p.Verified, Deleted: p.Deleted, Events: []ContactEvent{}}
	for _, e := range p.Events {
		d.Events = append(d.Events, ContactEvent{e.Kind, Millis(e.At)})
	}
	return d
}

// Removed names the account whose contact or request was removed; kinds contact.removed and request.declined.
type Removed struct {
	AccountID string `json:"account_id"`
}

// Requests lists message requests, including those whose sender is not yet verified; kind request.list.
type Requests struct {
	Requests []Request `json:"requests"`
}

// Request is a sender who is not a contact, with their latest message.
type Request struct {
	AccountID string `json:"account_id"`
	Name      string `json:"name"`
	Username  string `json:"username,omitempty"` // without the @; verified
	Messages  int    `json:"messages"`
	LastAt    Millis `json:"last_at"`
	Text      string `json:"text"`
	Claimed   bool   `json:"claimed,omitempty"` // nothing proves yet that the account wrote it
}

// Verification is the safety number that two people compare to rule out an intermediary; kind contact.verify.
type Verification struct {
	AccountID    string `json:"account_id"`
	SafetyNumber string `json:"safety_number"`
	Theirs       string `json:"their_chain"`
	Mine         string `json:"my_chain"`
	Since        Millis `json:"since"`
	Recovered    bool   `json:"recovered"`
	Contested    bool   `json:"contested"`
	Verified     bool   `json:"verified"`
}
