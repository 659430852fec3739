package member

import (
	"slices"

	"github.com/starling-swarm/starling/client/internal/conv"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/fault"
)

// Form determines which keys members store messages with and how accounts join. It never changes.
type Form string

// The forms of groups.
const (
	Shared Form = "shared" // one write key for all: nodes cannot tell members apart
	// one write key per member: nodes reject removed members immediately, but see how many write and how much
	OwnKeys Form = "own-keys"
	Public  Form = "public" // like OwnKeys, and anyone with a link joins without an admin
)

// InLog converts f to its representation in the log. Errors: Invalid.
func (f Form) InLog() (groups.Form, error) {
	if f == "" {
		f = Shared
	}
	if i := slices.Index(forms, f); i >= 0 {
		return groups.Form(i), nil
	}
	return 0, fault.New(fault.Invalid, "make group", "unknown group form %q, want %s, %s or %s", string(f),
		Shared,
		OwnKeys, Public)
}

var forms = []Form{groups.FormShared: Shared, groups.FormOwn: OwnKeys, groups.FormPublic: Public}

// Role is a member's permission level: "member", "moderator" (deletes others' messages, pins) or "admin"
// (changes the group).
type Role string

// The roles, each with the rights of those before it.
const (
	RoleMember    Role = "member"
	RoleModerator Role = "moderator"
	RoleAdmin     Role = "admin"
)

// Info is an update of a group's info. Nil fields are left unchanged.
type Info struct {
	Name        *string     // at most 128 bytes
	Description *string     // at most 2,048 bytes
	Picture     *[]byte     // at most 16 KiB; empty: none
	Timer       *conv.Timer // off or after send
	AdminsOnly  *bool       `json:",omitempty"`
}

// RoleOf converts a role from its representation in the log.
func RoleOf(r groups.Role) Role {
	switch r {
	case groups.Admin:
		return RoleAdmin
	case groups.Moderator:
		return RoleModerator
	}
	return RoleMember
}

// FormOf converts a form from its representation in the log.
func FormOf(f groups.Form) Form { return forms[f] }
