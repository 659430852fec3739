package sessionapi

import (
	"cmp"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/text/naming"
)

// StewardStatus is the state of the cluster, as one node reports it; kind steward.status.
type StewardStatus struct {
	OK         bool             `json:"ok"` // there are no problems
	Problems   []StewardProblem `json:"problems"`
	Nodes      int              `json:"nodes"`
	NodesUp    int              `json:"nodes_up"`
	Users      int              `json:"users"`
	FreeBytes  *int64           `json:"free_bytes"`  // on the disk that has the least; null: unknown
	LastBackup *int64           `json:"last_backup"` // null: no running node knows of one
	OrdersLeft int              `json:"orders_left"`
}

// StewardProblem is something that needs the operator's attention.
type StewardProblem struct {
	What string `json:"what"`
	Try  string `json:"try"` // the command to run on a node
}

// StewardStatusOf converts a cluster's state.
func StewardStatusOf(s client.ClusterState) StewardStatus {
	out := StewardStatus{OK: len(s.Problems) == 0, Problems: []StewardProblem{}, Nodes: s.Nodes, NodesUp: s.NodesUp,
		Users: s.Users, OrdersLeft: s.OrdersLeft}
	for _, p := range s.Problems {
		out.Problems = append(out.Problems, StewardProblem{What: p.What, Try: p.Command})
	}
	if s.FreeBytes >= 0 {
		out.FreeBytes = &s.FreeBytes
	}
	if !s.LastBackup.IsZero() {
		out.LastBackup = new(s.LastBackup.UnixMilli())
	}
	return out
}

// StewardUsersRequest selects users of the cluster.
type StewardUsersRequest struct {
	Search string `json:"search" help:"only users whose name, label or ID contains this"`
	All    bool   `json:"all" help:"also those whom the operator has revoked"`
}

// StewardOrderRequest names a user of the cluster.
type StewardOrderRequest struct {
	User string `json:"user" required:"true" help:"a peer whom you have invited, a label or a user's ID"`
}

// StewardCanInviteRequest changes whether a user may invite.
type StewardCanInviteRequest struct {
	User string `json:"user" required:"true" help:"a peer whom you have invited, a label or a user's ID"`
	Off  bool   `json:"off" help:"end the right"`
}

// StewardUser is a user of the cluster; kind steward.user.
type StewardUser struct {
	ID        string `json:"id"`
	Label     string `json:"label"`
	Name      string `json:"name"`       // empty unless the user has told you the pseudonym
	AccountID string `json:"account_id"` // likewise
	InvitedBy string `json:"invited_by"` // a user's ID, "operator", or empty
	JoinedAt  int64  `json:"joined_at"`
	CanInvite bool   `json:"can_invite"`
	Steward   bool   `json:"steward"`
	Revoked   bool   `json:"revoked"`
	Undoable  bool   `json:"undoable"` // a steward has revoked the user, and can readmit them

	InviterName string `json:"inviter_name"` // the name or the label of InvitedBy
}

// StewardUsers has the cluster's users, newest first; kind steward.users.
type StewardUsers struct {
	Users []StewardUser `json:"users"`
}

// StewardUsersOf converts the cluster's users. name returns the name of an account.
func StewardUsersOf(users []client.ClusterUser, name func(ident.AccountID) string) []StewardUser {
	out := make([]StewardUser, len(users))
	shown := map[string]string{}
	for i, u := range users {
		out[i] = StewardUser{ID: u.ID, Label: u.Label, InvitedBy: u.InvitedBy, JoinedAt: u.JoinedAt.UnixMilli(),
			CanInvite: u.CanInvite, Steward: u.Steward, Revoked: u.Revoked, Undoable: u.Undoable}
		if u.Account != (ident.AccountID{}) {
			out[i].AccountID = u.Account.String()
			out[i].Name = name(u.Account)
		}
		shown[u.ID] = cmp.Or(out[i].Name, u.Label)
	}
	for i := range out {
		out[i].InviterName = cmp.Or(shown[out[i].InvitedBy], out[i].InvitedBy)
	}
	return out
}

// Matches reports whether the user's name, label or ID contains a text, as people type it.
func (u StewardUser) Matches(typed string) bool {
	return naming.Contains(u.Name, typed) || naming.Contains(u.Label, typed) || naming.Contains(u.ID, typed)
}
