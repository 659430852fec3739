package session

import (
	"context"
	"errors"
	"net"
	"os"
	"slices"
	"time"

	"google.golang.org/grpc"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/refs"
	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/clictx"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/text/input"
	"github.com/starling-swarm/starling/internal/transport/rpc"
)

// LoadCluster loads a cluster file by link, invitation, context name or path; "" is the current context.
// Errors: NotFound; Invalid for a malformed file or link; Unavailable if none of a link's nodes responds.
func (s *Session) LoadCluster(ctx context.Context, name string) (*directory.ClusterFile, error) {
	if client.IsClusterLink(name) {
		cfg, err := s.withLink(ctx, s.config(), name)
		return cfg.Cluster, err
	}
	if contexts, err := clictx.Load(s.Home); err == nil && name != "" && !slices.Contains(contexts.Names(), name) {
		if _, err := os.Stat(s.Path(name)); err == nil {
			name = s.Path(name)
		}
	}
	return readCluster(s.Home, name)
}

// passClusterToHolder gives the running client the cluster that a forwarded command names, once.
func (s *Session) passClusterToHolder(ctx context.Context) error {
	if !s.Forwarded || s.Cluster == "" || s.passedCluster.Swap(true) {
		return nil
	}
	if client.IsClusterLink(s.Cluster) {
		ctx, cancel := s.Within(ctx, DefaultTimeout)
		defer cancel()
		return s.WrapError("read cluster", s.Client.UpdateCluster(ctx, s.Cluster))
	}
	file, err := s.ClusterFile(ctx)
	if err != nil {
		return err
	}
	return s.WrapError("read cluster", s.Client.UpdateClusterFile(file))
}

// withLink is cfg.WithLink, after asking for the password if the profile's proxy needs it.
func (s *Session) withLink(ctx context.Context, cfg client.Config, link string) (client.Config, error) {
	if _, err := s.ChooseProxy(ctx); err != nil {
		return cfg, err
	}
	cfg.Password = s.Password
	return cfg.WithLink(ctx, link)
}

// readCluster is LoadCluster for contexts and paths.
func readCluster(home, name string) (*directory.ClusterFile, error) {
	path, err := clictx.Resolve(home, name)
	if err != nil {
		return nil, err
	}
	body, err := input.ReadFile(path, directory.MaxFileSize)
	if errors.Is(err, fault.Invalid) {
		return nil, err
	} else if err != nil {
		return nil, fault.Wrap(fault.NotFound, "read cluster file", err)
	}
	cf, err := directory.ParseClusterFile(body)
	return cf, cli.UserFile(err)
}

// ClusterFile loads the cluster that the user named, or that of the current context. Errors: those of
// LoadCluster, with hints.
func (s *Session) ClusterFile(ctx context.Context) (*directory.ClusterFile, error) {
	cf, err := s.LoadCluster(ctx, s.Cluster)
	switch {
	case err == nil:
		return cf, nil
	case !errors.Is(err, fault.NotFound):
		return nil, s.WrapError("read cluster", err)
	}
	e := &cli.Error{What: "no cluster", Cause: err, Code: "NET-103", Exit: cli.ExitNetwork}
	if c, err := clictx.Load(s.Home); err == nil && s.Cluster != "" {
		e.Typed, e.Flag, e.Meant = s.Cluster, "cluster", cli.Words(refs.Nearest(s.Cluster, c.Names())...)
	}
	e.Try = append(e.Try,
		"swarmd dev                                  # start one on this machine",
		"sessionctl context add cluster cluster.json # or use the file that its operator gave you")
	return nil, e
}

// RememberCluster saves a cluster that the user did not name as a context, and returns the context's name.
func (s *Session) RememberCluster(cf *directory.ClusterFile) (name string, err error) {
	body, err := cf.Encode()
	if err != nil {
		return "", err
	}
	name = "cluster-" + cf.ID.String()[:8]
	return name, clictx.Add(s.Home, name, body)
}

// nodeConn is a connection to one node's client listener.
type nodeConn = grpc.ClientConnInterface

// completeDirectory fetches a directory that the cluster's signers signed and whose swarms exist.
func completeDirectory(ctx context.Context, cf *directory.ClusterFile, dial rpc.DialFunc) (*directory.Directory, error) {
	return rpc.AskNodes(ctx, cf.Bootstrap, dial, func(ctx context.Context, n nodeConn) (*directory.Directory,
		error) {
		signed, _, err := rpc.FetchDirectory(ctx, n, 0)
		if err != nil {
			return nil, err
		}
		if signed == nil {
			return nil, fault.New(fault.Unavailable, "fetch directory", "the cluster is still forming")
		}
		d, err := cf.Verify(signed)
		if err != nil {
			return nil, err
		}
		if _, ok := d.SwarmOf(ident.MailboxID{}); !ok {
			return nil, fault.New(fault.Unavailable, "fetch directory", "the cluster has no swarms yet")
		}
		return d, nil
	})
}

// WaitSwarms is client.WaitSwarms through the session's proxy.
func (s *Session) WaitSwarms(ctx context.Context, cf *directory.ClusterFile) error {
	dial, err := s.dialer(ctx)
	if err != nil {
		return err
	}
	return client.WaitSwarms(ctx, cf, func(ctx context.Context, addr string) (net.Conn, error) { return dial(ctx, "tcp", addr) })
}

// TryOpen opens the profile if it is an active device in the given cluster, and neither a lock nor a password is in the
// way. Otherwise it returns nil.
func (s *Session) TryOpen(cluster ident.ClusterID) *client.Client {
	if _, err := os.Stat(s.ProfileDir()); err != nil {
		return nil
	}
	cfg := s.config()
	cfg.Password = s.Password
	c, err := client.Open(cfg)
	if err != nil {
		return nil
	}
	if c.Account().Cluster != cluster || c.CheckActive() != nil {
		_ = c.Close() // nothing was written
		return nil
	}
	s.Client = c
	return c
}

// clusterPoll is the retry interval of WaitCluster.
const clusterPoll = 200 * time.Millisecond

// WaitCluster polls until the cluster serves a complete, signed directory. Errors: ctx's, joined with the
// last failure; fault.ErrVersion at once, unless the directory only lists outdated nodes, which may be starting.
func (s *Session) WaitCluster(ctx context.Context, cf *directory.ClusterFile) (*directory.Directory, error) {
	dial, err := s.dialer(ctx)
	if err != nil {
		return nil, err
	}
	poll := time.NewTicker(clusterPoll)
	defer poll.Stop()
	var last error
	for {
		d, err := completeDirectory(ctx, cf, dial)
		if errors.Is(err, fault.ErrVersion) {
			return nil, err
		}
		if err == nil {
			err = d.CheckReleases()
		}
		if err == nil {
			return d, nil
		}
		// A connection can notice the deadline before ctx does, and its timeout would hide the cause.
		if deadline, ok := ctx.Deadline(); ctx.Err() == nil && (!ok || time.Now().Before(deadline)) {
			last = err
		}
		select {
		case <-poll.C:
		case <-ctx.Done():
			return nil, errors.Join(ctx.Err(), last)
		}
	}
}
