package sessionapi

// GroupRequest names a group.
type GroupRequest struct {
	Group string `json:"group" required:"true"`
}

// GroupListRequest selects groups.
type GroupListRequest struct {
	All bool `json:"all" help:"include groups that you are no longer in"`
}

// GroupCreateRequest creates a group.
type GroupCreateRequest struct {
	Name       string   `json:"name" required:"true"`
	Members    []string `json:"member" help:"people to invite"`
	Describe   string   `json:"describe" help:"description"`
	Expire     string   `json:"expire" help:"timer for disappearing messages, such as 7d"`
	Public     bool     `json:"public" help:"anyone with a link joins without an admin"`
	OwnKeys    bool     `json:"own_keys" help:"each member writes with their own key"`
	AdminsOnly bool     `json:"admins_only" help:"only admins and moderators can post"`
}

// GroupAddRequest invites people to a group.
type GroupAddRequest struct {
	Group   string   `json:"group" required:"true"`
	Members []string `json:"member" required:"true"`
	History int      `json:"history" help:"days of history that they can read (about 16 at most)"`
	Wait    string   `json:"wait" help:"invited (default) or joined"`
}

// GroupRemoveRequest removes members or withdraws invitations.
type GroupRemoveRequest struct {
	Group   string   `json:"group" required:"true"`
	Members []string `json:"member" required:"true"`
	Ban     bool     `json:"ban" help:"they cannot rejoin until an admin adds them"`
	// Without either, the user is asked about the members' links.
	RevokeLinks bool `json:"revoke_links" help:"revoke the open links that they made (the default)"`
	KeepLinks   bool `json:"keep_links" help:"leave the links that they made open"`
}

// GroupMemberRequest approves a member's request to join or rejoin.
type GroupMemberRequest struct {
	Group   string `json:"group" required:"true"`
	Member  string `json:"member" required:"true"`
	History int    `json:"history" help:"days of history that they can read (about 16 at most)"`
}

// GroupKeepRequest keeps a member whom another says to have been removed.
type GroupKeepRequest struct {
	Group  string `json:"group" required:"true"`
	Member string `json:"member" required:"true"`
}

// GroupPromoteRequest makes a member an admin or a moderator.
type GroupPromoteRequest struct {
	Group     string `json:"group" required:"true"`
	Member    string `json:"member" required:"true"`
	Moderator bool   `json:"moderator" help:"make them a moderator instead of an admin"`
}

// GroupDemoteRequest lowers a member's role.
type GroupDemoteRequest struct {
	Group  string `json:"group" required:"true"`
	Member string `json:"member" required:"true"`
	To     string `json:"to" help:"member (default) or moderator"`
}

// GroupRenameRequest renames a group.
type GroupRenameRequest struct {
	Group string `json:"group" required:"true"`
	Name  string `json:"name" required:"true"`
}

// GroupDescribeRequest sets a group's description.
type GroupDescribeRequest struct {
	Group string `json:"group" required:"true"`
	Text  string `json:"text" help:"the description; empty removes it"`
}

// GroupExpireRequest sets a group's timer for disappearing messages.
type GroupExpireRequest struct {
	Group string `json:"group" required:"true"`
	Timer string `json:"timer" required:"true" help:"off, or a duration such as 7d"`
}

// GroupPostingRequest sets who can post in a group.
type GroupPostingRequest struct {
	Group string `json:"group" required:"true"`
	Who   string `json:"who" required:"true" help:"admins, which includes moderators, or all"`
}

// GroupPictureRequest sets or removes a group's picture.
type GroupPictureRequest struct {
	Group string `json:"group" required:"true"`
	AvatarRequest
}

// GroupJoinRequest accepts an invitation or follows a link.
type GroupJoinRequest struct {
	Link string `json:"link" required:"true" help:"a group link, or a group that invited you"`
	Wait string `json:"wait" help:"asked (default) or joined"`
}

// GroupLinkRequest creates a link for joining a group.
type GroupLinkRequest struct {
	Group   string `json:"group" required:"true"`
	Expires string `json:"expires" help:"lifetime (default 7d, at most 30d)"`
	Uses    int    `json:"uses" help:"how many people can join (default 1)"`
	History int    `json:"history" help:"days of history that they can read (about 16 at most)"`
}

// GroupLinkRevokeRequest revokes one link of a group, or all.
type GroupLinkRevokeRequest struct {
	Group  string `json:"group" required:"true"`
	Number string `json:"number" help:"the link's serial number, or a prefix of it"`
	All    bool   `json:"all" help:"revoke all open links"`
}
