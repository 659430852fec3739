package node

import (
	"context"
	"encoding/json"
	"net/http"

	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
)

// AcceptCopy asks a node to restart a swarm from its copy, after most replicas were lost.
type AcceptCopy struct {
	Swarm  ident.SwarmID `json:"swarm"`
	DryRun bool          `json:"dry_run"` // only describe the copy
}

// SwarmCopy describes the data that a node still has of a swarm.
type SwarmCopy struct {
	Swarm     ident.SwarmID `json:"swarm"`
	Damaged   bool          `json:"damaged"`          // its readable part is used
	Damage    string        `json:"damage,omitempty"` // the known damage
	Entry     uint64        `json:"entry"`            // log index of its mailboxes
	Term      uint64        `json:"term"`             // of that entry
	Mailboxes uint64        `json:"mailboxes"`
	Envelopes uint64        `json:"envelopes"`
	Others    []OtherCopy   `json:"others"`
}

// OtherCopy is another replica of the swarm.
type OtherCopy struct {
	Node     ident.NodeID `json:"node"`
	Answered bool         `json:"answered"`
	Entry    uint64       `json:"entry"`
	Term     uint64       `json:"term"` // of that entry; 0 if it is not known
}

func (p *parts) acceptCopy(w http.ResponseWriter, r *http.Request) {
	var q AcceptCopy
	if err := readJSON(w, r, &q); err != nil {
		answer(w, nil, err)
		return
	}
	c, err := p.cluster.AcceptCopy(r.Context(), q.Swarm, q.DryRun)
	if err != nil {
		answer(w, nil, err)
		return
	}
	out := SwarmCopy{Swarm: c.Swarm, Damaged: c.Aside || c.Damage != "", Damage: c.Damage, Entry: c.Entry, Term: c.Term,
		Mailboxes: c.Mailboxes, Envelopes: c.Envelopes, Others: []OtherCopy{}}
	for _, o := range c.Others {
		out.Others = append(out.Others, OtherCopy{Node: o.Node, Answered: o.Known, Entry: o.Last, Term: o.LastTerm})
	}
	answer(w, out, nil)
}

// AcceptCopy restarts a swarm from the node's copy. Errors: Invalid (with the node's reason), Unavailable.
func (a *Admin) AcceptCopy(ctx context.Context, q AcceptCopy) (*SwarmCopy, error) {
	body, err := json.Marshal(q)
	if err != nil {
		return nil, err
	}
	answer, err := a.call(ctx, http.MethodPost, "swarms/accept", body)
	if err != nil {
		return nil, err
	}
	c := new(SwarmCopy)
	if err := json.Unmarshal(answer, c); err != nil {
		return nil, fault.Wrap(fault.Corrupt, "read answer", err)
	}
	return c, nil
}
