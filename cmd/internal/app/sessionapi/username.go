package sessionapi

import "github.com/starling-swarm/starling/client"

// ClaimRequest claims a username.
type ClaimRequest struct {
	Name   string `json:"name" required:"true"`
	Hidden bool   `json:"hidden" help:"do not show the name to the people you write to"`
}

// LookupRequest looks up a username.
type LookupRequest struct {
	Name string `json:"name" required:"true"`
	Pin  string `json:"pin" help:"the holder's account ID: use the name for this account from now on"`
}

// TransferRequest offers a username to another account.
type TransferRequest struct {
	Name string `json:"name" required:"true"`
	Peer string `json:"peer" required:"true"`
}

// UsernameRecord is the holder of a username; kind name.lookup.
type UsernameRecord struct {
	Name      string `json:"name"` // as it was claimed, without the @
	AccountID string `json:"account_id"`
	Until     Millis `json:"until"`
	Asked     string `json:"asked,omitempty"`             // the spelling that was looked up, if it differs
	PinnedID  string `json:"pinned_account_id,omitempty"` // the earlier holder, if the name changed hands
}

// Username is a username that the account holds, has lost or is offered; kind name.
type Username struct {
	Name      string `json:"name"`       // without the @
	AccountID string `json:"account_id"` // the holder; empty if there is none
	State     string `json:"state"`      // held, transferring, offered, lost or released
	Shown     bool   `json:"shown"`
	Peer      string `json:"peer,omitempty"` // the other account of a transfer
	Until     Millis `json:"until"`
}

// Usernames lists the account's usernames; kind name.list.
type Usernames struct {
	Names []Username `json:"names"`
}

// UsernameOf returns the document for a username of the account me.
func UsernameOf(u client.OwnUsername, me client.AccountID) Username {
	d := Username{Name: u.Name, AccountID: me.String(), State: string(u.State), Shown: u.Shown,
		Until: Millis(u.Until)}
	if u.Peer != (client.AccountID{}) {
		d.Peer = u.Peer.String()
	}
	if u.State == client.UsernameOffered || u.State == client.UsernameLost {
		d.AccountID = d.Peer
	}
	return d
}
