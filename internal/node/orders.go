package node

import (
	"context"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/starling-swarm/starling/cluster"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/private"
	"github.com/starling-swarm/starling/internal/unixms"
)

// Move is a replica that moves between nodes. To is empty if there is no destination.
type Move struct {
	Swarm uint32 `json:"swarm"`
	From  string `json:"from,omitempty"`
	To    string `json:"to,omitempty"`
}

// Foresight is the result of a dry run of an order about a node.
type Foresight struct {
	Moves   []Move `json:"moves"`
	Waiting []Move `json:"waiting"` // no node can take them
}

// JoinTokenStatus describes a join token that is still valid, from the ticket that the directory has of it.
type JoinTokenStatus struct {
	ID    string `json:"id"` // the first digits of its key; "secret" if the cluster secret suffices
	Nodes int    `json:"nodes"`
	Until int64  `json:"until"` // Unix milliseconds

	Labels *Labels `json:"labels,omitempty"` // that it confirms

	key [32]byte
}

// orderBody is the request body of an order, or of its dry run.
type orderBody struct {
	Order []byte       `json:"order,omitempty"`
	Verb  cluster.Verb `json:"verb,omitempty"`
	Node  ident.NodeID `json:"node"`
}

// introduction holds the addresses and IDs that a new node needs to find the cluster.
type introduction struct {
	Cluster ident.ClusterID `json:"cluster"`
	Node    ident.NodeID    `json:"node"`
	Gossip  []string        `json:"gossip"`
	Link    string          `json:"link"`
}

// ticketBody is a JoinTokenStatus with its whole key.
type ticketBody struct {
	Key    ident.NodeID `json:"key"`
	Nodes  int          `json:"nodes"`
	Until  int64        `json:"until"`
	Labels *Labels      `json:"labels,omitempty"`
}

// handleOrders registers the handlers for operator orders. The command signs, so the admin key never reaches the
// node.
func (p *parts) handleOrders(mux *http.ServeMux) {
	mux.HandleFunc("POST /v1/order", func(w http.ResponseWriter, r *http.Request) {
		var q orderBody
		err := readJSON(w, r, &q)
		if err == nil {
			err = submitAcrossElection(r.Context(), p.cluster.Operate, q.Order)
		}
		answer(w, struct{}{}, err)
	})
	mux.HandleFunc("POST /v1/foresee", func(w http.ResponseWriter, r *http.Request) {
		var q orderBody
		if err := readJSON(w, r, &q); err != nil {
			answer(w, nil, err)
			return
		}
		moves, waiting, err := p.cluster.Foresee(q.Verb, q.Node)
		answer(w, Foresight{movesOf(moves), movesOf(waiting)}, err)
	})
	mux.HandleFunc("GET /v1/tickets", func(w http.ResponseWriter, _ *http.Request) {
		tickets, err := p.cluster.Tickets()
		out := []ticketBody{}
		for _, t := range tickets {
			out = append(out, ticketBody{Key: t.Key, Nodes: int(t.Nodes), Until: int64(t.Until), Labels: labelsOf(t.Labels)})
		}
		answer(w, out, err)
	})
	mux.HandleFunc("GET /v1/introduction", func(w http.ResponseWriter, _ *http.Request) {
		answer(w, introduce(p.cluster), nil)
	})
}

func movesOf(moves []cluster.Move) []Move {
	out := []Move{}
	for _, m := range moves {
		out = append(out, Move{Swarm: uint32(m.Swarm), From: idText(m.From), To: idText(m.To)})
	}
	return out
}

func idText(id ident.NodeID) string {
	if id.IsZero() {
		return ""
	}
	return id.String()
}

// introduce returns the cluster's introduction. This node is listed first because it is known to be running.
func introduce(c *cluster.Node) introduction {
	file, gossip := c.ClusterFile(), c.GossipSeeds()
	return introduction{Cluster: file.ID, Gossip: gossip[:min(len(gossip), maxTokenGossip)],
		Node: c.ID(), Link: file.Link().String()}
}

// orderTimes issues strictly increasing order serials from the clock. The directory rejects a serial that is
// not above the last, and two orders may be issued in one millisecond.
type orderTimes struct{ last atomic.Uint64 }

func (t *orderTimes) next() uint64 {
	for {
		last := t.last.Load()
		if now := max(uint64(time.Now().UnixMilli()), last+1); t.last.CompareAndSwap(last, now) {
			return now
		}
	}
}

// Order signs an order with the admin key and submits it. Errors: those of cluster.Node.Operate, as Invalid or
// Denied.
func (a *Admin) Order(ctx context.Context, admin private.SigningKey, o cluster.Order) error {
	i, err := a.introduction(ctx)
	if err != nil {
		return err
	}
	o.Cluster, o.Serial = i.Cluster, a.orders.next()
	return a.Operate(ctx, cluster.SignOrder(admin, o))
}

// Foresee returns what an order about a node would move. Errors: Invalid (there is no such node).
func (a *Admin) Foresee(ctx context.Context, verb cluster.Verb, id ident.NodeID) (f Foresight, err error) {
	return f, a.ask(ctx, http.MethodPost, "foresee", orderBody{Verb: verb, Node: id}, &f)
}

// Tickets returns the valid tickets. Errors: Invalid (the node is not a signer).
func (a *Admin) Tickets(ctx context.Context) ([]JoinTokenStatus, error) {
	var body []ticketBody
	err := a.ask(ctx, http.MethodGet, "tickets", nil, &body)
	out := []JoinTokenStatus{}
	for _, t := range body {
		id := "secret"
		if !t.Key.IsZero() {
			id = t.Key.Short()
		}
		out = append(out, JoinTokenStatus{ID: id, Nodes: t.Nodes, Until: t.Until, Labels: t.Labels, key: t.Key})
	}
	return out, err
}

// Revoke revokes a ticket.
func (a *Admin) Revoke(ctx context.Context, admin private.SigningKey, t JoinTokenStatus) error {
	return a.Order(ctx, admin, cluster.Order{Verb: cluster.Revoke, Ticket: cluster.JoinTicket{Key: t.key}})
}

// Invite lets a number of nodes join until the given time, and returns their token. There is no token if they
// join by the cluster secret. It confirms labels for them, unless those are zero.
func (a *Admin) Invite(ctx context.Context, admin private.SigningKey, nodes int, until time.Time,
	bySecret bool, labels cluster.Labels) (*JoinToken, error) {
	i, err := a.introduction(ctx)
	if err != nil {
		return nil, err
	}
	t, err := newJoinToken(i, until)
	if err != nil {
		return nil, err
	}
	ticket := cluster.JoinTicket{Key: t.Ticket.Signing().Public(), Until: unixms.Of(until), Nodes: uint16(nodes),
		Labels: labels}
	if bySecret {
		t, ticket.Key = nil, [32]byte{}
	}
	return t, a.Order(ctx, admin, cluster.Order{Verb: cluster.Admit, Ticket: ticket})
}

func (a *Admin) introduction(ctx context.Context) (i introduction, err error) {
	return i, a.ask(ctx, http.MethodGet, "introduction", nil, &i)
}
