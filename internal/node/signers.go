package node

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"path/filepath"

	"github.com/starling-swarm/starling/cluster"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
)

// Signers holds the current signer set and the proposed sets that lack votes.
type Signers struct {
	Cluster ident.ClusterID `json:"cluster"`
	SignerSet
	Proposed []SignerSet `json:"proposed"`
}

// SignerSet is one set of signers.
type SignerSet struct {
	Number  uint32         `json:"number"`
	Signers []ident.NodeID `json:"signers"`
	T       int            `json:"t"`     // signatures that a directory needs
	Votes   int            `json:"votes"` // for the set
}

func signerSet(s *directory.SignerSet) SignerSet {
	return SignerSet{Number: s.Number, Signers: s.Nodes(), T: int(s.T), Votes: len(s.Votes)}
}

// SignerChange describes a change of the directory's signers. See cluster.SignerChange.
type SignerChange struct {
	Add     []ident.NodeID `json:"add,omitempty"`
	Remove  []ident.NodeID `json:"remove,omitempty"`
	Recover bool           `json:"recover,omitempty"`
	Renew   bool           `json:"renew,omitempty"`
}

// handleSigners registers the handlers for swarmd signer and swarmd recover-directory. The admin key never
// reaches the node: it returns the next set, and the operator's command signs that.
func (p *parts) handleSigners(mux *http.ServeMux) {
	mux.HandleFunc("GET /v1/signers", p.signersJSON)
	change := func(do func(context.Context, cluster.SignerChange) (*directory.SignerSet,
		error)) http.HandlerFunc {
		return func(w http.ResponseWriter, r *http.Request) {
			var c SignerChange
			if err := readJSON(w, r, &c); err != nil {
				answer(w, nil, err)
				return
			}
			set, err := do(r.Context(), cluster.SignerChange(c))
			answer(w, set, err)
		}
	}
	mux.HandleFunc("POST /v1/signers/next", change(func(_ context.Context, c cluster.SignerChange) (*directory.SignerSet, error) {
		return p.cluster.NextSigners(c)
	}))
	mux.HandleFunc("POST /v1/signers/vote", change(p.cluster.VoteSigners))
	mux.HandleFunc("POST /v1/signers/appoint", func(w http.ResponseWriter, r *http.Request) {
		set := new(directory.SignerSet)
		err := readJSON(w, r, set)
		if err == nil {
			err = p.cluster.AppointSigners(r.Context(), set)
		}
		answer(w, struct{}{}, err)
	})
}

func (p *parts) signersJSON(w http.ResponseWriter, _ *http.Request) {
	now, proposed := p.cluster.Signers()
	out := Signers{Cluster: p.node.file.ID, SignerSet: signerSet(now), Proposed: []SignerSet{}}
	for i := range proposed {
		out.Proposed = append(out.Proposed, signerSet(&proposed[i]))
	}
	answer(w, out, nil)
}

func readJSON(w http.ResponseWriter, r *http.Request, v any) error {
	d := json.NewDecoder(http.MaxBytesReader(w, r.Body, 64<<10))
	d.DisallowUnknownFields()
	if err := d.Decode(v); err != nil {
		return fault.Wrap(fault.Invalid, "read request", err)
	}
	return nil
}

// answer writes v as JSON, or err as an HTTP error.
func answer(w http.ResponseWriter, v any, err error) {
	if err != nil {
		code := http.StatusBadRequest
		switch {
		case errors.Is(err, fault.ErrVersion):
			code = http.StatusUpgradeRequired
		case errors.Is(err, fault.Denied):
			code = http.StatusForbidden
		}
		http.Error(w, err.Error(), code)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(v)
}

// Signers returns the directory's signers. Errors: Unavailable (no node answers).
func (a *Admin) Signers(ctx context.Context) (*Signers, error) {
	s := new(Signers)
	return s, a.ask(ctx, http.MethodGet, a.path("signers"), nil, s)
}

// NextSigners returns the set that a change leads to, for the admin key to sign. Errors: those of
// cluster.Node.NextSigners, as Invalid or Denied.
func (a *Admin) NextSigners(ctx context.Context, c SignerChange) (*directory.SignerSet, error) {
	s := new(directory.SignerSet)
	return s, a.ask(ctx, http.MethodPost, "signers/next", c, s)
}

// VoteSigners casts the node's vote for a change and returns the set with its votes. Errors: those of
// cluster.Node.VoteSigners, as Invalid or Denied.
func (a *Admin) VoteSigners(ctx context.Context, c SignerChange) (*directory.SignerSet, error) {
	s := new(directory.SignerSet)
	return s, a.ask(ctx, http.MethodPost, "signers/vote", c, s)
}

// AppointSigners gives the node a set that the admin key signed. Errors: those of
// cluster.Node.AppointSigners, as Invalid or Denied.
func (a *Admin) AppointSigners(ctx context.Context, s *directory.SignerSet) error {
	return a.ask(ctx, http.MethodPost, "signers/appoint", s, new(struct{}))
}

// ask sends q, if there is one, and reads the answer into v.
func (a *Admin) ask(ctx context.Context, method, path string, q, v any) error {
	var body []byte
	if q != nil {
		var err error
		if body, err = json.Marshal(q); err != nil {
			return fault.Wrap(fault.Internal, "ask node", err)
		}
	}
	got, err := a.call(ctx, method, path, body)
	if err != nil {
		return err
	}
	if err := json.Unmarshal(got, v); err != nil {
		return fault.Wrap(fault.Corrupt, "ask node", err)
	}
	return nil
}

// ChangeSigners signs a change of the directory's signers with the admin key, submits it to node i, and waits
// until that node has a directory of the new signers. Errors: those of cluster.Node.NextSigners and
// AppointSigners, NotFound (node i is not running), Unavailable (ctx ended first).
func (e *Embedded) ChangeSigners(ctx context.Context, i int, c SignerChange) error {
	r := e.member(i).run()
	if r == nil {
		return fault.New(fault.NotFound, "change signers", "node %d is not running", i)
	}
	n, err := r.node.running()
	if err != nil {
		return err
	}
	key, err := ReadIdentity(filepath.Join(e.dir, "admin.key"))
	if err != nil {
		return err
	}
	set, err := n.NextSigners(cluster.SignerChange(c))
	if err != nil {
		return err
	}
	set.Votes = []directory.Signature{set.Vote(e.file.ID, directory.AdminSigner, key)}
	if err := n.AppointSigners(ctx, set); err != nil {
		return err
	}
	_, _, err = n.WatchDirectory(ctx, uint64(set.Number)*directory.VersionsPerSet-1)
	return err
}
