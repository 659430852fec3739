package groupchat

import (
	"github.com/starling-swarm/starling/client/internal/groupchat/admin"
	"github.com/starling-swarm/starling/client/internal/groupchat/member"
	"github.com/starling-swarm/starling/client/internal/groupchat/view"
	"github.com/starling-swarm/starling/client/internal/membership"
)

// The types of the interface.
type (
	Status  = membership.Status
	View    = view.View
	Member  = view.Member
	Pending = view.Pending
	Link    = view.Link
	Heading = view.Heading
	Info    = member.Info
	Form    = member.Form
	Role    = member.Role
	Current = member.Current
	Removal = admin.Removal
	Signal  = member.Signal
)

// The membership statuses. A group whose status is Outside is hidden.
const (
	Outside   = membership.Outside
	Invited   = membership.Invited
	Waiting   = membership.Waiting // a Pending of kind "join" marks a self-join
	Joined    = membership.Joined
	Returning = membership.Returning
	Left      = membership.Left
	Removed   = membership.Removed
	Disbanded = membership.Disbanded
)

// The forms of groups.
const (
	Shared  = member.Shared
	OwnKeys = member.OwnKeys
	Public  = member.Public
)

// The roles.
const (
	RoleMember    = member.RoleMember
	RoleModerator = member.RoleModerator
	RoleAdmin     = member.RoleAdmin
)

// The kinds of removal.
const (
	Remove = admin.Remove
	Ban    = admin.Ban
)
