package sessionapi

// InviteRequest asks for an invitation to the cluster.
type InviteRequest struct {
	Label  string   `json:"label" help:"what the operator sees beside the new user"`
	Uses   int      `json:"uses" help:"number of accounts that it admits; 0 means 1"`
	For    string   `json:"for" help:"its lifetime, such as 12h or 30d; the default is 7d"`
	Groups []string `json:"groups" help:"groups that the new user joins; you must be an admin of them"`

	History     int  `json:"history" help:"days of earlier messages that newcomers get in the groups, at most 30"`
	NoAdmission bool `json:"no_admission" help:"make a link that does not admit to the cluster, and needs no permission"`
	NoPseudonym bool `json:"no_pseudonym" help:"as a steward, do not ask new users for their pseudonyms"`
}

// RevokeInviteRequest names one of the account's invitations.
type RevokeInviteRequest struct {
	ID string `json:"id" required:"true" help:"the invitation's label, or the start of its ID"`
}

// AcceptInviteRequest names an invitation to the cluster.
type AcceptInviteRequest struct {
	Link string `json:"link" required:"true" help:"the invitation's link"`
}

// NewLinkRequest names a new link of the account's cluster.
type NewLinkRequest struct {
	Link string `json:"link" required:"true" help:"the cluster's new link"`
}

// Invite is an invitation to the cluster.
type Invite struct {
	ID      string `json:"id"`
	Link    string `json:"link"`
	WebLink string `json:"web_link,omitempty"` // the same for a phone, if the cluster has a web app
	Uses    int    `json:"uses"`
	Until   int64  `json:"until"`
	Admits  bool   `json:"admits"` // it also works for people without an account

	AsksPseudonym bool `json:"asks_pseudonym"` // new users tell you which of the cluster's users they are
}

// OpenInvite is an invitation that the account has made, and that has not ended.
type OpenInvite struct {
	Invite
	Label  string        `json:"label"`
	Used   int           `json:"used"`
	Groups []InviteGroup `json:"groups"`
	// State is "open", "withdrawing", or "outdated" if a removed device knows the link.
	State string `json:"state"`
}

// InviteGroup is a group to which an invitation leads.
type InviteGroup struct {
	GroupID string `json:"group_id"`
	Name    string `json:"name"`
}

// InviteList has the account's open invitations; kind invite.list.
type InviteList struct {
	Invites []OpenInvite `json:"invites"`
}

// InviteStatus is the account's entry in the operator's list of users.
type InviteStatus struct {
	ID        string `json:"id"`
	Label     string `json:"label"`
	CanInvite bool   `json:"can_invite"`
	Steward   bool   `json:"steward"`
}

// DevicePairing is the link that "device link --qr" shows to a new device; kind device.pairing, on stderr.
type DevicePairing struct {
	Link    string `json:"link"`
	WebLink string `json:"web_link,omitempty"`
}
