package webui

import (
	"slices"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
	"github.com/starling-swarm/starling/internal/ident"
)

// NamesOf returns the names of accounts as a list in a sentence.
func (p *page) NamesOf(ids []ident.AccountID) string {
	var names []string
	for _, id := range ids {
		names = append(names, p.Name(id))
	}
	return p.joinNames(names)
}

// AdminCandidates returns the members of a group who can be made admins.
func (p *page) AdminCandidates(g *client.Group) []person {
	return slices.DeleteFunc(p.Members(g), func(who person) bool {
		return who.Status != "member" || who.Role == string(client.RoleAdmin)
	})
}

// chooseAdmin promotes a member, and demotes the inactive admins that the dialog has named.
func (k *call) chooseAdmin() error {
	r := sessionapi.GroupPromoteRequest{Group: k.args.Get("group"), Member: k.args.Get("member")}
	if r.Member == "" {
		return problem("Choose a member")
	}
	if _, err := k.svc.Promote(k.ctx, r); err != nil {
		return err
	}
	return k.demoteInactive()
}

// demoteInactive demotes the admins that the dialog has named.
func (k *call) demoteInactive() error {
	for _, id := range k.args["inactive"] {
		if _, err := k.svc.Demote(k.ctx, sessionapi.GroupDemoteRequest{Group: k.args.Get("group"), Member: id}); err != nil {
			return err
		}
	}
	return nil
}
