package node

import (
	"context"
	"fmt"
	"net/http"
	"strconv"
	"time"

	"github.com/starling-swarm/starling/cluster"
	"github.com/starling-swarm/starling/internal/ident"
)

// ErrRemoved is in the chain of the error of a node that the operator has removed.
var ErrRemoved = cluster.ErrRemoved

func (p *parts) planRemoval(w http.ResponseWriter, r *http.Request) {
	var q cluster.Removal
	if err := readJSON(w, r, &q); err != nil {
		answer(w, nil, err)
		return
	}
	if ms, err := strconv.ParseUint(r.URL.Query().Get("age_ms"), 10, 32); err == nil {
		q.Began = time.Now().Add(-time.Duration(ms) * time.Millisecond)
	}
	plan, err := p.cluster.PlanRemoval(r.Context(), q)
	answer(w, plan, err)
}

// PlanRemoval returns what is left to do of a removal. Errors: those of cluster.Node.PlanRemoval, as Invalid.
func (a *Admin) PlanRemoval(ctx context.Context, r cluster.Removal) (*cluster.RemovalPlan, error) {
	plan := new(cluster.RemovalPlan)
	route := "removal"
	if !r.Began.IsZero() { // as an age, which needs no common clock
		route += fmt.Sprint("?age_ms=", time.Since(r.Began).Milliseconds())
	}
	return plan, a.ask(ctx, http.MethodPost, route, r, plan)
}

// Operate submits a signed order. Errors: those of cluster.Node.Operate, as Invalid or Denied.
func (a *Admin) Operate(ctx context.Context, order []byte) error {
	return a.ask(ctx, http.MethodPost, "order", orderBody{Order: order}, new(struct{}))
}

// WasRemoved reports whether the node of c has learned that it was removed. It need not be running.
func WasRemoved(c Config) bool {
	key, err := ReadIdentity(c.IdentityFile)
	if err != nil {
		return false
	}
	public := key.Public()
	return cluster.WasRemoved(c.DataDir, ident.NodeIDOf(public[:]))
}
