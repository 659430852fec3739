package node

import (
	"context"
	"net/http"
	"slices"
	"time"

	"github.com/starling-swarm/starling/cluster"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/private"
	"github.com/starling-swarm/starling/internal/retry"
)

// AdminKeys is a node's view of the keys that operate its cluster.
type AdminKeys struct {
	Cluster ident.ClusterID `json:"cluster"`
	// The next charter without a change or votes. Its keys are those in force.
	Next    *directory.Charter  `json:"next"`
	Signers []ident.NodeID      `json:"signers"`
	Ballots []directory.Charter `json:"ballots"` // recoveries that lack votes; only signers know them
	// See cluster.Node.SignsOfRefusal.
	RestoreUnused      bool `json:"restore_unused"`
	RestoredByEndedKey bool `json:"restored_by_ended_key"`
}

// Majority returns how many signers can replace the admin keys.
func (k *AdminKeys) Majority() int { return len(k.Signers)/2 + 1 }

// Voters returns the signers that have voted for a ballot.
func (k *AdminKeys) Voters(ballot *directory.Charter) (voters []ident.NodeID) {
	for _, v := range ballot.Votes {
		if int(v.Signer) < len(k.Signers) {
			voters = append(voters, k.Signers[v.Signer])
		}
	}
	return voters
}

func (n *Node) adminKeys(c *cluster.Node) *AdminKeys {
	admins, ballots := c.Admins()
	signers, _ := c.Signers()
	next := &directory.Charter{Previous: admins.Charter, Keys: slices.Clone(admins.Keys)}
	if signers.Number > 0 {
		unsigned := *signers
		unsigned.Votes = nil
		next.Sets = []directory.SignerSet{unsigned}
	}
	unused, endedKey := c.SignsOfRefusal()
	return &AdminKeys{Cluster: admins.Cluster, Next: next, Signers: signers.Nodes(),
		Ballots: ballots, RestoreUnused: unused, RestoredByEndedKey: endedKey}
}

// handleAdmins registers the handlers for swarmd admin. As with orders, the command signs.
func (p *parts) handleAdmins(mux *http.ServeMux) {
	mux.HandleFunc("GET /v1/admins", func(w http.ResponseWriter, _ *http.Request) {
		answer(w, p.node.adminKeys(p.cluster), nil)
	})
	mux.HandleFunc("POST /v1/admins", func(w http.ResponseWriter, r *http.Request) {
		c := new(directory.Charter)
		err := readJSON(w, r, c)
		if err == nil {
			err = submitAcrossElection(r.Context(), p.cluster.Amend, c)
		}
		answer(w, struct{}{}, err)
	})
}

// AdminKeys returns the cluster's admin keys. Errors: Unavailable (no node answers), Invalid (it runs an earlier
// release).
func (a *Admin) AdminKeys(ctx context.Context) (*AdminKeys, error) {
	k := new(AdminKeys)
	if err := a.ask(ctx, http.MethodGet, "admins", nil, k); err != nil {
		return nil, err
	}
	if k.Next == nil {
		return nil, fault.New(fault.Corrupt, "list admin keys", "the node's answer has none")
	}
	return k, nil
}

// Amend submits a charter with one vote, and returns the node's view once that shows the vote or its effect. Errors:
// those of cluster.Node.Amend, as Invalid or Denied; Unavailable (the outcome is not known).
func (a *Admin) Amend(ctx context.Context, c *directory.Charter) (*AdminKeys, error) {
	if err := a.ask(ctx, http.MethodPost, "admins", c, new(struct{})); err != nil {
		return nil, err
	}
	counted := func(b directory.Charter) bool { return slices.Contains(b.Votes, c.Votes[0]) }
	for {
		k, err := a.AdminKeys(ctx)
		if err != nil || k.Next.Previous != c.Previous || slices.ContainsFunc(k.Ballots, counted) {
			return k, err
		}
		if err := retry.Sleep(ctx, 50*time.Millisecond); err != nil {
			return nil, fault.Wrap(fault.Unavailable, "wait for the change of the admin keys", err)
		}
	}
}

// requireAdmin fails unless key may change the cluster. Errors: Denied, and those of AdminKeys.
func (a *Admin) requireAdmin(ctx context.Context, key private.SigningKey) error {
	k, err := a.AdminKeys(ctx)
	if err != nil {
		return err
	}
	admins := directory.Admins{Charter: k.Next.Previous, Keys: k.Next.Keys}
	switch {
	case admins.Operates(key.Public()):
		return nil
	case admins.Charter == directory.CharterID{}:
		return errForeignAdmin()
	}
	return fault.New(fault.Denied, "", "the request %s", admins.NotAdmin())
}

// reportAdmins suggests a second admin key, and warns of a recovery that has begun and of a restore that devices refuse.
func (s *Status) reportAdmins(k *AdminKeys) {
	operators := slices.DeleteFunc(slices.Clone(k.Next.Keys), func(k directory.AdminKey) bool { return k.ExportOnly })
	if s.DirectoryVersion > 0 && len(operators) == 1 {
		s.Suggestions = append(s.Suggestions, StatusProblem{
			What: "the cluster has one admin key; give a second one to another person, in case the first is lost",
			Try:  "swarmd admin add NAME --out FILE"})
	}
	const renew = "swarmd signer renew --admin-key FILE"
	switch {
	case k.RestoreUnused:
		s.Problems = append(s.Problems, StatusProblem{Try: renew,
			What: "devices fetch the directory of the restored cluster, but do not use it; if the key that restored it was " +
				"revoked after the backup, sign with a current one, or restore with that if it is newer than the backup; " +
				"if they have used another restore, check the clock and restore again"})
	case k.RestoredByEndedKey:
		s.Suggestions = append(s.Suggestions, StatusProblem{Try: renew,
			What: "the key that restored the cluster has ended; devices that knew so before the restore refuse the cluster " +
				"until a current key signs"})
	}
	if len(k.Ballots) > 0 {
		s.Problems = append(s.Problems, StatusProblem{
			What: "a signer has voted to replace all admin keys; any change of the keys cancels the vote",
			Try:  "swarmd admin list"})
	}
}

// Amend lets change turn node i's AdminKeys.Next into a charter with a vote, and submits that. Errors: NotFound (node i
// is not running), and those of cluster.Node.Amend.
func (e *Embedded) Amend(ctx context.Context, i int, change func(*AdminKeys)) error {
	r := e.member(i).run()
	if r == nil {
		return fault.New(fault.NotFound, "change admin keys", "node %d is not running", i)
	}
	c, err := r.node.running()
	if err != nil {
		return err
	}
	keys := r.node.adminKeys(c)
	change(keys)
	return submitAcrossElection(ctx, c.Amend, keys.Next)
}
