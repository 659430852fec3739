package client

import (
	"context"
	"errors"
	"net"
	"reflect"
	"slices"
	"time"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/admission"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/reason"
	"github.com/starling-swarm/starling/internal/retry"
	"github.com/starling-swarm/starling/internal/transport/rpc"
)

// IsClusterLink reports whether s claims to lead to a cluster: a cluster link, an invitation or a device link.
func IsClusterLink(s string) bool {
	return directory.IsLink(s) || admission.IsLink(s) || IsDeviceLink(s)
}

// WithLink returns cfg with the Cluster, and the Invitation or DeviceLink if there is one, of a link that
// IsClusterLink accepts. It fetches the cluster file from the link's nodes through the proxy, and checks it against
// the link. It does not use up the invitation. Errors: Invalid (a malformed link), Unavailable, and those
// of ChooseProxy.
func (cfg Config) WithLink(ctx context.Context, text string) (Config, error) {
	link, err := clusterLinkIn(text)
	if err != nil {
		return cfg, err
	}
	cfg.Invitation, cfg.DeviceLink = "", ""
	switch {
	case IsDeviceLink(text):
		cfg.DeviceLink = text
	case admission.IsLink(text):
		cfg.Invitation = text
	}
	through, err := cfg.ChooseProxy()
	if err != nil {
		return cfg, err
	}
	cfg.Cluster, err = newRoute(cfg, through).followLink(ctx, link)
	return cfg, err
}

// clusterLinkIn returns the part of a cluster link, an invitation or a device link that leads to the cluster.
func clusterLinkIn(text string) (directory.Link, error) {
	switch {
	case IsDeviceLink(text):
		pairing, err := account.ParsePairing(text)
		if err != nil {
			return directory.Link{}, err
		}
		return pairing.Cluster, nil
	case admission.IsLink(text):
		invitation, err := admission.ParseLink(text)
		if err != nil {
			return directory.Link{}, err
		}
		return invitation.Cluster, nil
	}
	return directory.ParseLink(text)
}

// followLink fetches the cluster file that a link names.
func (r *route) followLink(ctx context.Context, link directory.Link) (*directory.ClusterFile, error) {
	dial := func(ctx context.Context, _, addr string) (net.Conn, error) { return r.dial(ctx, addr) }
	file, err := rpc.FollowLink(ctx, link, dial)
	hasEndpoint := func(b directory.Bootstrap) bool { return len(rpc.Dialable(b.ClientAddrs)) > 0 }
	if r.origin != "" && !slices.ContainsFunc(link.Bootstrap, hasEndpoint) {
		// The handshake verifies the node ID, so any address is safe to try. On failure, the original error is returned.
		link.Bootstrap = slices.Clone(link.Bootstrap)
		for i := range link.Bootstrap {
			link.Bootstrap[i].ClientAddrs = []string{r.origin}
		}
		if file, err := rpc.FollowLink(ctx, link, dial); err == nil {
			return file, nil
		}
	}
	if trouble := r.proxyError(); err != nil && trouble != nil {
		err = fault.Wrap(fault.Unavailable, "follow link", trouble)
	}
	return file, err
}

// ErrNewAdmin is in the chain of the error for a link or a directory whose admin key this device does not trust. The
// cluster may have continued under a new link; see [Client.AcceptNewLink].
var ErrNewAdmin = directory.ErrOtherAdmins

// UpdateCluster takes the addresses of the nodes from a newer link of the account's cluster, which it needs after all
// of them have moved. The link can be any that [IsClusterLink] accepts, and is not used up. It needs Run. Errors:
// Denied (another cluster's link, or with [ErrNewAdmin]), and those of [Config.WithLink].
func (c *Client) UpdateCluster(ctx context.Context, text string) error {
	link, err := c.ownClusterLink(text)
	if err != nil {
		return err
	}
	if link.AdminKey != c.ClusterFile().RootKey() {
		return fault.Wrap(fault.Denied, "use cluster link", ErrNewAdmin)
	}
	return c.useLink(ctx, link)
}

// AcceptNewLink is UpdateCluster for a link that may name another admin key, which then replaces all that the device
// trusts. Operators who have lost their admin keys and most signers, or all nodes, continue a cluster in this way. But anybody
// can make such a link, and groups that move to an empty cluster do not return: call it only if the user trusts the link's
// source. Pass an invitation to [Client.AcceptInvitation] afterwards. Errors: those of UpdateCluster.
func (c *Client) AcceptNewLink(ctx context.Context, text string) error {
	link, err := c.ownClusterLink(text)
	if err != nil {
		return err
	}
	return c.useLink(ctx, link)
}

// UpdateClusterFile does for an open client what [Config.Cluster] does for [Open]. Errors: Denied (another cluster's file).
func (c *Client) UpdateClusterFile(file *ClusterFile) error {
	before, err := c.profile.PinCluster(nil, nil)
	if err != nil {
		return err
	}
	pinned, err := c.profile.PinCluster(file, nil)
	if err != nil || reflect.DeepEqual(pinned, before) {
		return err
	}
	c.core.Net.SetCluster(pinned)
	c.core.Link.Retry()
	return nil
}

// useLink pins the cluster file that a link names.
func (c *Client) useLink(ctx context.Context, link directory.Link) error {
	file, err := c.route.followLink(ctx, link)
	if err != nil {
		return err
	}
	newRoot := file.RootKey() != c.ClusterFile().RootKey()
	if newRoot {
		err := c.core.Update(func(tx *store.Tx, fx *core.Effects) error {
			metaNewHost.Set(tx, link.Bootstrap[0].NodeID[:])
			return c.groups.NoteRoot(tx, fx)
		})
		if err != nil {
			return err
		}
	}
	if err := c.profile.SetCluster(file); err != nil {
		return err
	}
	if newRoot {
		c.core.SetClusterFile(file)
	}
	c.core.Net.SetCluster(file)
	c.core.Link.Retry()
	return c.awaitAddresses(ctx, file.Link())
}

// TrustsAppOf reports whether the user has a reason to trust a web app that a node serves: the node is a founder of the
// cluster, or the first in a link that was given to [Client.AcceptNewLink].
func (c *Client) TrustsAppOf(node ident.NodeID) bool {
	_, founder := c.ClusterFile().Signer(node)
	return founder || node == c.newHost()
}

// newHost returns the node of metaNewHost, or zero.
func (c *Client) newHost() (id ident.NodeID) {
	if c.ClusterFile().Successor == nil {
		return id
	}
	_ = c.core.View(func(tx *store.Tx) error { // after a failure no node is trusted
		copy(id[:], metaNewHost.Get(tx))
		return nil
	})
	return id
}

// ownClusterLink is clusterLinkIn for a link that must be of the account's cluster.
func (c *Client) ownClusterLink(text string) (directory.Link, error) {
	link, err := clusterLinkIn(text)
	if err == nil && link.ID != c.core.Cluster.ID {
		err = fault.New(fault.Denied, "use cluster link", "it is for another cluster than %q", c.core.Cluster.Name).
			Because(reason.OtherCluster)
	}
	return link, err
}

// LinkNews describes what a cluster link or an invitation would change for an existing account.
type LinkNews struct {
	Addresses []string // of nodes, which this device does not know; see [Client.UpdateCluster]
	NewAdmin  bool     // the link names another admin key; see [Client.AcceptNewLink]

	// The effects of [Client.AcceptInvitation].
	Admission bool // the cluster refuses the account now
	Contact   bool // the inviter is no contact yet
	Groups    int  // to join; 0 if this device has accepted the invitation before
}

// LinkNews reports what would change for this account if the user followed a link: new addresses of nodes, another admin key,
// or an invitation's admission, contact and groups. Call it to ask the user first. The link can be any that [IsClusterLink]
// accepts. LinkNews changes nothing and does no network I/O. Errors: Invalid, Denied (another cluster's link).
func (c *Client) LinkNews(ctx context.Context, text string) (news LinkNews, err error) {
	link, err := c.ownClusterLink(text)
	if err := errors.Join(err, ctx.Err()); err != nil {
		return news, err
	}
	news.Addresses, news.NewAdmin = c.unknownAddresses(link), link.AdminKey != c.ClusterFile().RootKey()
	invitation, err := admission.ParseLink(text)
	if err != nil {
		return news, nil // another kind of link
	}
	_, refusal := c.core.Link.Get()
	news.Admission = errors.Is(refusal, ErrNotAdmitted) && invitation.Admits()
	if !c.hasInviter(invitation) {
		return news, nil
	}
	err = c.core.View(func(tx *store.Tx) error {
		if c.people.Blocked(tx, invitation.Inviter) || metaAccepted.For(invitation.Key().ID()).Get(tx) != nil {
			return tx.Err()
		}
		inviter, err := c.people.Get(tx, invitation.Inviter)
		news.Contact, news.Groups = !inviter.Approved, len(invitation.Groups)
		return err
	})
	return news, err
}

// unknownAddresses returns the client addresses in a link that the directory does not have for their nodes.
func (c *Client) unknownAddresses(link directory.Link) []string {
	return rpc.UnknownAddresses(c.core.Net.Directory(), link.Bootstrap)
}

// awaitAddresses waits a moment for the directory that has a link's addresses, so that links which the client makes
// next have them too.
func (c *Client) awaitAddresses(ctx context.Context, link directory.Link) error {
	const patience, poll = 5 * time.Second, 50 * time.Millisecond
	for began := time.Now(); len(c.unknownAddresses(link)) > 0 && time.Since(began) < patience; {
		if err := retry.Sleep(ctx, poll); err != nil {
			return err
		}
	}
	return nil
}
