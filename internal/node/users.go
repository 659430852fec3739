package node

import (
	"context"
	"crypto/rand"
	"errors"
	"net/http"
	"time"

	"github.com/starling-swarm/starling/internal/admission"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/private"
	"github.com/starling-swarm/starling/internal/unixms"
)

// handleUsers registers the handlers for users and invitations. As with orders, the command signs.
func (p *parts) handleUsers(mux *http.ServeMux) {
	mux.HandleFunc("GET /v1/roster", func(w http.ResponseWriter, r *http.Request) {
		answer(w, p.cluster.Roster(r.Context()).Encode(), nil)
	})
	mux.HandleFunc("POST /v1/roster", func(w http.ResponseWriter, r *http.Request) {
		var change []byte
		err := readJSON(w, r, &change)
		if err == nil {
			err = submitAcrossElection(r.Context(), p.cluster.Enroll, change)
		}
		answer(w, struct{}{}, err)
	})
}

// enforceAdmission ends the circuits of users who lose their admission, until ctx ends.
func (p *parts) enforceAdmission(ctx context.Context) error {
	p.enrollFounder(ctx)
	p.cluster.WatchAdmission(ctx, p.router.Recheck)
	return nil
}

// report returns the part of the status that stewards see. Like the metrics, it is cached, so that they cannot load the nodes.
func (p *parts) report() admission.Report {
	s := p.metrics.status()
	r := admission.Report{LastBackup: unixms.Time(s.LastBackup)}
	if !s.Ready {
		r.Problems = append(r.Problems, admission.Problem{What: "node " + s.NameOf(s.Node) + " is not ready: " + s.NotReady,
			Try: "swarmd status"})
	}
	for _, problem := range s.Problems {
		r.Problems = append(r.Problems, admission.Problem{What: problem.What, Try: problem.Try})
	}
	for _, n := range s.Nodes {
		if n.State == stateName(directory.Removed) {
			continue
		}
		r.Nodes++
		if n.Reachable || n.Slow {
			r.NodesUp++
		}
		measured := n.DiskBytes > 0 // a full disk has no free bytes either
		if measured && (r.FreeBytes == nil || n.FreeBytes < *r.FreeBytes) {
			r.FreeBytes = &n.FreeBytes
		}
	}
	return r
}

// Roster returns the cluster's users and invitations. Errors: Unavailable.
func (a *Admin) Roster(ctx context.Context) (*admission.Roster, error) {
	var b []byte
	if err := a.ask(ctx, http.MethodGet, "roster", nil, &b); err != nil {
		return nil, err
	}
	return admission.DecodeRoster(b)
}

// Link returns the cluster's current link for clients. Errors: Unavailable.
func (a *Admin) Link(ctx context.Context) (directory.Link, error) {
	i, err := a.introduction(ctx)
	if err != nil {
		return directory.Link{}, err
	}
	return directory.ParseLink(i.Link)
}

// ChangeRoster signs a change with the admin key and submits it. Errors: those of cluster.Node.Enroll, as
// Invalid or Denied.
func (a *Admin) ChangeRoster(ctx context.Context, admin private.SigningKey, c admission.Change) error {
	i, err := a.introduction(ctx)
	if err != nil {
		return err
	}
	c.Cluster = i.Cluster
	err = a.ask(ctx, http.MethodPost, "roster", c.Sign(admin), new(struct{}))
	if errors.Is(err, fault.Invalid) { // an outdated node reports only a verb that it does not know
		if _, outdated := a.Status(ctx); errors.Is(outdated, fault.ErrVersion) {
			return outdated
		}
	}
	return err
}

// InviteUsers creates an invitation and returns its link. verb is Invite, InviteInviters or InviteSteward.
// Errors: those of ChangeRoster.
func (a *Admin) InviteUsers(ctx context.Context, admin private.SigningKey, label string, uses uint16,
	until time.Time, verb admission.Verb) (*admission.Link, error) {
	cluster, err := a.Link(ctx)
	if err != nil {
		return nil, err
	}
	if err := a.requireAdmin(ctx, admin); err != nil {
		return nil, err
	}
	link, change, err := admission.NewLink(rand.Reader, cluster, label, uses, unixms.Of(until))
	if err != nil {
		return nil, err
	}
	change.Verb = verb
	return link, a.ChangeRoster(ctx, admin, change)
}

func errForeignAdmin() error {
	return fault.New(fault.Denied, "", "the admin key is another cluster's")
}
