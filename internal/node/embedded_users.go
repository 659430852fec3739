package node

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"io"
	"os"
	"path/filepath"
	"time"

	"github.com/starling-swarm/starling/cluster"
	"github.com/starling-swarm/starling/internal/admission"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/node/backup"
	"github.com/starling-swarm/starling/internal/private"
	"github.com/starling-swarm/starling/internal/unixms"
)

// foundEmbedded writes the only node of an embedded cluster, with the admin key where Provision puts it.
func foundEmbedded(ctx context.Context, cfg EmbeddedConfig, plan Plan) (*directory.ClusterFile, error) {
	site := Site{Out: plan.NodeDir(1), Host: "127.0.0.1", Port: plan.BasePort, embedded: true}
	if len(cfg.Hosts) > 0 {
		site.Host = cfg.Hosts[0].IP()
	}
	existing := filepath.Join(site.Out, "cluster.json")
	if _, err := os.Stat(existing); err == nil && cfg.Backup == nil && cfg.Continue == nil {
		return ReadClusterFile(existing)
	}
	var made *Founded
	var h *backup.Header
	var err error
	if cfg.Backup == nil {
		made, err = Create(ctx, Founding{Site: site, Cluster: cfg.Name, Open: !cfg.InviteOnly, KeepDays: cfg.KeepDays,
			Continue: cfg.Continue})
	} else if h, err = backup.ReadHeader(cfg.Backup); err == nil {
		saved := Restorer{Admin: private.KeyOf(h.AdminSeed).Signing()}
		made, err = Restore(ctx, site, *cmp.Or(cfg.Restorer, &saved), h, cfg.Backup)
	}
	if err != nil {
		return nil, err
	}
	return made.Cluster, os.Rename(filepath.Join(site.Out, AdminKeyFile),
		filepath.Join(plan.Out, AdminKeyFile))
}

// operator returns the first running node and the admin key.
func (e *Embedded) operator() (*Node, *cluster.Node, private.SigningKey, error) {
	admin, err := ReadIdentity(filepath.Join(e.dir, AdminKeyFile))
	if err != nil {
		return nil, nil, admin, err
	}
	for _, m := range e.all() {
		if r := m.run(); r != nil {
			if c, err := r.node.running(); err == nil {
				return r.node, c, admin, nil
			}
		}
	}
	return nil, nil, admin, fault.New(fault.Unavailable, "give order", "no node is running")
}

// Roster returns the cluster's users and invitations. Errors: Unavailable.
func (e *Embedded) Roster(ctx context.Context) (*admission.Roster, error) {
	_, c, _, err := e.operator()
	if err != nil {
		return nil, err
	}
	return c.Roster(ctx), nil
}

// ChangeRoster signs a change with the admin key and submits it. Errors: those of cluster.Node.Enroll.
func (e *Embedded) ChangeRoster(ctx context.Context, change admission.Change) error {
	_, c, admin, err := e.operator()
	if err != nil {
		return err
	}
	change.Cluster = e.file.ID
	return submitAcrossElection(ctx, c.Enroll, change.Sign(admin))
}

// Invite returns the link of a new invitation for one user, which is valid for a day. Errors: those of
// ChangeRoster.
func (e *Embedded) Invite(ctx context.Context, label string) (string, error) {
	_, c, _, err := e.operator()
	if err != nil {
		return "", err
	}
	link, change, err := admission.NewLink(rand.Reader, c.ClusterFile().Link(), label, 1,
		unixms.Of(time.Now().Add(24*time.Hour)))
	if err != nil {
		return "", err
	}
	return link.Text(), e.ChangeRoster(ctx, change)
}

// SetLimit changes one of directory.Limits, and returns once a node has the signed change. Errors: Invalid,
// and those of cluster.Node.Operate.
func (e *Embedded) SetLimit(ctx context.Context, name string, value uint64) error {
	_, c, _, err := e.operator()
	if err != nil {
		return err
	}
	d, _ := c.Directory()
	p := d.Params
	limit := directory.FindLimit(name)
	if err = limit.Set(&p, value); err == nil {
		err = e.Submit(ctx, cluster.Order{Verb: cluster.Limit, Params: p})
	}
	for err == nil && limit.Of(d.Params) != limit.Of(p) {
		d, _, err = c.WatchDirectory(ctx, d.Version)
	}
	return err
}

// SaveBackup returns an unencrypted backup, for EmbeddedConfig.Backup. Errors: those of
// cluster.Node.OpenBackup.
func (e *Embedded) SaveBackup(ctx context.Context) ([]byte, error) {
	n, _, admin, err := e.operator()
	if err != nil {
		return nil, err
	}
	stream, b, err := n.openBackup(ctx, cluster.SignPermit(admin, e.file.ID, n.id, time.Now()))
	if err != nil {
		return nil, err
	}
	defer b.Close()
	h, err := completeHeader(stream, admin)
	var out bytes.Buffer
	if err == nil {
		err = h.Write(&out)
	}
	if err == nil {
		_, err = io.Copy(&out, stream)
	}
	return out.Bytes(), err
}
