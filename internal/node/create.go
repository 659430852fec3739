package node

import (
	"context"
	"crypto/rand"
	"errors"
	"os"
	"path/filepath"
	"time"

	"github.com/starling-swarm/starling/cluster"
	"github.com/starling-swarm/starling/internal/admission"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/private"
	"github.com/starling-swarm/starling/internal/retry"
	"github.com/starling-swarm/starling/internal/safefile"
	"github.com/starling-swarm/starling/internal/text/naming"
	"github.com/starling-swarm/starling/internal/unixms"
)

// founderFile holds the signed change that makes the founder's invitation valid, until the node has run.
const founderFile = "founder-invitation"

// Founding configures Create.
type Founding struct {
	Site
	Cluster  string // its name
	Open     bool   // users need no invitation
	KeepDays int    // 0 is the default
	// Continue, if not nil, is the file of a lost cluster. The new one takes its ID and name, under a new link.
	Continue *directory.ClusterFile
}

// Founded describes the node that Create or Restore has written.
type Founded struct {
	File       string // path of its configuration
	Config     Config // with resolved paths
	Cluster    *directory.ClusterFile
	Invitation *admission.Link // the founder's; nil after Restore
	LostWeb    string          // a web endpoint of the backup's cluster that the restored node does not serve
}

// Create writes the files of a new cluster of one node. After an error it has changed nothing.
//
// Errors: Invalid (also with ErrHost or ErrPort), Exists (the site holds a node or a part of one).
func Create(ctx context.Context, f Founding) (*Founded, error) {
	const op = "create cluster"
	if f.Continue != nil {
		f.Cluster = f.Continue.Name
	}
	name, err := naming.Check(op, f.Cluster)
	if err != nil {
		return nil, err
	}
	c, err := f.config()
	if err != nil {
		return nil, err
	}
	if len(f.Clients) == 0 && f.Resolve == nil && !f.embedded {
		c.Advertise.Client = withLANAddress(ctx, c)
	}
	c.BootstrapExpect, c.Swarms, c.Limits.InviteOnly = 1, 1, !f.Open
	c.Limits.KeepDays = f.KeepDays
	var seeds [3]private.Key
	for i := range seeds {
		if seeds[i], err = private.Draw(rand.Reader); err != nil {
			return nil, err
		}
	}
	admin, key, salt := seeds[0].Signing(), seeds[1].Signing(), seeds[2].Reveal()
	file, err := directory.NewClusterFile(name, admin.Public(), [][32]byte{key.Public()}, 0, salt,
		onlyNode(key, c))
	if err != nil {
		return nil, err
	}
	claim := func(n *Node) error { return cluster.ClaimNew(n.cfg.DataDir) }
	if f.Continue != nil {
		file = f.Continue.SucceededBy(admin.Public())
		file.Bootstrap, file.Digest = onlyNode(key, c), nil
		claim = func(n *Node) error { return cluster.ContinueEmpty(n.clusterConfig(new(dataDir), nil, nil), admin) }
	}
	link, invite, err := admission.NewLink(rand.Reader, file.Link(), "founder", 1,
		unixms.Of(time.Now().Add(admission.DefaultLife)))
	if err != nil {
		return nil, err
	}
	invite.Verb = admission.InviteSteward
	out, err := f.found(ctx, op, c, file, admin, key, func(n *Node) error {
		return errors.Join(claim(n), safefile.Replace(filepath.Join(n.cfg.DataDir, founderFile), invite.Sign(admin)))
	})
	if err != nil {
		return nil, err
	}
	out.Invitation = link
	return out, nil
}

func onlyNode(key private.SigningKey, c Config) []directory.Bootstrap {
	public := key.Public()
	return []directory.Bootstrap{{NodeID: ident.NodeIDOf(public[:]), ClientAddrs: c.Advertise.Client}}
}

// found writes the only node of a cluster. fill writes its data directory. The configuration comes last, so
// that an incomplete node cannot run.
func (s *Site) found(ctx context.Context, op string, c Config, file *directory.ClusterFile, admin,
	key private.SigningKey, fill func(*Node) error) (*Founded, error) {
	out := &Founded{File: filepath.Join(s.Out, ConfigFile), Config: s.resolved(c), Cluster: file}
	body, err := file.Encode()
	if err != nil {
		return nil, err
	}
	secret, err := private.Draw(rand.Reader)
	if err != nil {
		return nil, err
	}
	// Check this first: a running node also uses the ports, but "exists" is the more helpful error.
	if err := s.vacant(op, c); err != nil {
		return nil, err
	}
	if err := s.check(ctx, c); err != nil {
		return nil, err
	}
	return out, s.populate(op, c, func() error {
		if err := errors.Join(writeIdentity(out.Config.IdentityFile, key),
			writeIdentity(filepath.Join(s.Out, AdminKeyFile), admin),
			writeSecret(out.Config.SecretFile, secretText(secret)),
			safefile.ReplaceMode(out.Config.ClusterFile, body, plainMode)); err != nil {
			return err
		}
		n, err := New(out.Config, Options{})
		if err != nil {
			return err
		}
		if err := fill(n); err != nil {
			return err
		}
		data, err := n.openData()
		if err != nil {
			return err
		}
		data.close()
		return safefile.ReplaceMode(out.File, c.yaml(), plainMode)
	})
}

// enrollFounder makes the invitation that Create printed valid, once the cluster runs.
func (p *parts) enrollFounder(ctx context.Context) {
	path := filepath.Join(p.node.cfg.DataDir, founderFile)
	change, err := os.ReadFile(path)
	if err != nil || p.cluster.WaitReady(ctx) != nil {
		return
	}
	for pause := time.Duration(0); retry.Sleep(ctx, pause) == nil; {
		if err = p.cluster.Enroll(ctx, change); fault.KindOf(err) != fault.Unavailable {
			if err != nil {
				p.node.log.Warn("the founder's invitation is not valid: run swarmd invite create", "err", err)
			}
			_ = os.Remove(path) // a second submission would change nothing
			return
		}
		pause = retry.Double(pause, 20*time.Millisecond, time.Second)
	}
}
