package client

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/starling-swarm/starling/client/internal/attachments"
	"github.com/starling-swarm/starling/client/internal/backups"
	"github.com/starling-swarm/starling/client/internal/calls"
	"github.com/starling-swarm/starling/client/internal/conv"
	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/devices"
	"github.com/starling-swarm/starling/client/internal/docsync"
	"github.com/starling-swarm/starling/client/internal/groupchat"
	"github.com/starling-swarm/starling/client/internal/histories"
	"github.com/starling-swarm/starling/client/internal/inbox"
	"github.com/starling-swarm/starling/client/internal/jobs"
	"github.com/starling-swarm/starling/client/internal/outbox"
	"github.com/starling-swarm/starling/client/internal/people"
	"github.com/starling-swarm/starling/client/internal/profile"
	"github.com/starling-swarm/starling/client/internal/push"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/client/internal/usernames"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/notify"
)

// Config specifies a profile's directory and how to reach its cluster.
type Config struct {
	Dir     string                 // the profile's directory; Create and Restore make it (0700)
	Cluster *directory.ClusterFile // the cluster; nil: the one that the profile pinned when it was made
	// Invitation is the link with which Create or Restore enters a cluster that admits users by invitation
	// only. See [Config.WithLink].
	Invitation string
	// DeviceLink is a link from [Client.NewDeviceLink], with which Join finds the device that shows it. See
	// [Config.WithLink].
	DeviceLink string
	// OnFailure, if set, gets one line about each message that the client could not decode or apply, as does Logger. The
	// line has none of the message's content. OnFailure must not call the Client. See [Message.Unsupported].
	OnFailure func(text string)
	// Password unlocks a profile that has one; see SetPassword.
	Password string
	Label    string           // the device's name on other devices; "": the host name
	Logger   *slog.Logger     // nil: nothing is logged
	Clock    func() time.Time // this machine's clock; nil: time.Now

	// DownloadSize, if positive, turns on the download queue: Run then fetches the files of contacts, groups and the
	// account's other devices up to this many bytes each, without their being opened. Strangers' files wait until their
	// request is accepted. The queue is durable, and pauses before the disk is full. See [DefaultDownloadSize].
	DownloadSize int64

	// Proxy is the URL of a proxy for all connections, as socks5, socks5h, http or https://[user:password@]host:port,
	// or ProxyOff. The proxy resolves names, and calls use TLS through it. Create, Restore and Join store it in the
	// profile. "" means the stored one, or else that of Getenv.
	Proxy string
	// Getenv reads ALL_PROXY, HTTPS_PROXY, HTTP_PROXY and NO_PROXY, which do not apply to loopback addresses; nil:
	// they are ignored.
	Getenv func(string) string

	// Dial opens the connections to nodes, or to the proxy, at host:port; nil: TCP.
	Dial func(ctx context.Context, addr string) (net.Conn, error)

	// Origin is the address from which a browser has loaded this program. The nodes of a link that is older than the
	// cluster's web endpoints are tried there.
	Origin string

	// DialUDP opens the connected UDP sockets that carry calls. If it is nil and Dial is not, calls use TLS
	// through Dial, so that they never bypass a proxy. The client also opens and closes one about every second,
	// without sending, to notice when its local address changes.
	DialUDP func(ctx context.Context, addr string) (net.Conn, error)
	// ManualRinging keeps the client from telling a caller that this device rings. The program then calls [Call.Ring]
	// once it has alerted the user.
	ManualRinging bool
	// Patience is how long the cluster may be silent before waiting calls fail with Unavailable; 0 means a
	// few seconds.
	Patience time.Duration

	// In tests, network and wall replace the onion network and the clock, and tunables shortens delays and
	// thresholds.
	network  func(core.NetworkConfig) (core.Network, error)
	tunables *core.Tunables
	wall     func() time.Time // like Clock, but does not affect the network's time
}

// Account describes the account and device of a profile.
type Account struct {
	ID          ident.AccountID
	Name        string
	Username    string // without the @: the one that it shows, or else any that it holds
	Device      ident.DeviceID
	Label       string
	Cluster     ident.ClusterID
	ClusterName string
	Generation  ident.Generation
	Revoked     bool // this device is no longer part of the account
	Copied      bool // another copy of this profile is in use: Join makes this one a device of its own
	Replaced    bool // a recovery excluded this device: see Contest and Join
	Deleted     bool // the account was deleted, which revokes all devices
	KeysLost    bool // the cluster lacks this device's keys until another device stores them, or Restore with NoWait
	// Behind is set if this device has come to a continued cluster without the account's newest keys. Contacts would reject its
	// mail, which stays queued until the device with those keys comes too, or Restore with NoWait is run in this profile.
	Behind bool
	// Branched is set with Behind if devices were linked or removed since, so that only Restore helps. Mail then stays
	// queued only for the contacts who have said that they reject it.
	Branched bool
	Link     string // the share link, with which others add this account
	WebLink  string // the same as [Client.WebLink] gives it
}

// Client is one open profile. Its methods may be called concurrently.
type Client struct {
	profile     *profile.Profile    // the directory, its lock and its files
	core        *core.Core          // the store, keys, documents and network
	people      *people.People      // state of other accounts
	convs       *conv.Conversations // conversations and their messages
	in          *inbox.Inbox        // incoming messages
	out         *outbox.Outbox      // outgoing messages
	groups      *groupchat.Groups   // closed groups
	docs        *docsync.Syncer     // documents shared between devices
	devices     *devices.Manager    // devices and their keys
	names       *usernames.Names
	unindexed   notify.Broadcast     // fires when messages await the search index
	histories   *histories.Histories // history transfers to new devices
	backups     *backups.Backups
	files       *attachments.Attachments
	calls       *calls.Calls
	push        *push.Registrar
	route       *route
	jobs        *jobs.Runner  // the background work
	syncs       jobs.Shared   // see syncWith
	restoring   chan struct{} // held by storeLostData; not a mutex, because that waits for the network
	purging     purging
	lastMessage atomic.Int64     // when the last message was stored, or Run began; in Unix milliseconds
	bus         bus              // event subscribers
	preferred   notify.Broadcast // a preference was set
	surveys     sync.Map         // the newest survey by the token of an own invitation
	attempts    attempts         // the failures that consumers of the event log have reported

	ran     atomic.Bool
	running chan struct{} // closed once Run has scheduled the check for a restore, which a sync waits for
	invited bool          // Create has used an invitation
}

// Open opens a profile. Errors: NotFound if there is none, an error for which IsBusy is true if another
// process holds it, *Locked, Denied if cfg.Cluster names another cluster than the profile's, *Damage.
func Open(cfg Config) (*Client, error) {
	p, err := profile.Open(cfg.Dir, cfg.Password)
	if err != nil {
		return nil, err
	}
	c, err := assemble(cfg, p)
	if err != nil {
		if damage := p.Damage(); damage != nil {
			err = damage // the root cause, whichever read found it
		}
		p.Abandon()
		return nil, err
	}
	if err := p.KeepUpgrade(); err != nil {
		c.core.Log.Warn("pre-migration copy of the store not deleted", "error", err)
	}
	if err := p.EnsureRescue(cfg.Password, c.core.Keys); err != nil { // a full disk must not keep the profile closed
		c.core.Log.Warn("profile's key not sealed to the recovery phrase", "error", err)
	}
	return c, nil
}

// assemble builds the client of a profile that holds an account.
func assemble(cfg Config, p *profile.Profile) (*Client, error) {
	const op = "open profile"
	stage, err := p.Stage()
	if err != nil {
		return nil, err
	}
	if again := map[string]string{profile.StageNew: "init", profile.StageRestore: "restore", profile.StageLink: "device link",
		"": "what you began"}[stage]; again != "" {
		return nil, fault.New(fault.NotFound, op, "the account was never finished: run %s again", again)
	}
	keys, err := p.Keyring()
	if errors.Is(err, fault.NotFound) {
		err = profile.MissingFile("secrets")
	}
	if err != nil {
		return nil, err
	}
	return makeClient(cfg, p, keys.Account(), keys)
}

// makeClient builds the client's parts. keys is nil for a device that has none yet, which can still send
// unsigned requests. id is zero if the account is not known yet: see core.Core.SetAccount.
func makeClient(cfg Config, p *profile.Profile, id ident.AccountID, keys *core.Keyring) (*Client, error) {
	cluster, err := p.PinCluster(cfg.Cluster, keys)
	if err != nil {
		return nil, err
	}
	label, err := devices.Label(cfg.Label)
	if err != nil {
		return nil, err
	}
	route, err := routeOf(cfg, p)
	if err != nil {
		return nil, err
	}
	k, err := p.NewCore(core.Config{Cluster: cluster, Account: id,
		Keys: keys, Label: label, Logger: cfg.Logger, OnFailure: cfg.OnFailure,
		Tunables: cfg.tunables, Patience: cfg.Patience, Clock: cfg.Clock, Wall: cfg.wall, Dial: route.dial,
		DialUDP: route.dialUDP, ProxyError: route.proxyError,
		Proxied: func() bool { return route.current().CoversCluster(cluster) },
		Network: cfg.network})
	if err != nil {
		return nil, err
	}
	c := &Client{profile: p, core: k, route: route, running: make(chan struct{}), restoring: make(chan struct{}, 1)}
	c.people = people.New(k)
	c.convs = conv.New(k, c.people)
	c.in = inbox.New(k, c.people, c.convs)
	c.out = outbox.New(k, c.people, c.convs, c.in)
	c.groups = groupchat.New(k, c.people, c.convs, c.in, c.out)
	c.files = attachments.New(k, c.out, c.people.Blocked)
	c.histories = histories.New(k, c.people, c.convs, c.files, c.in)
	c.docs = docsync.New(k, c.people, c.convs, c.in, c.out, c.groups)
	c.backups = backups.New(k, c.histories, c.files)
	c.devices = devices.New(k, p, c.people, c.in, c.groups, c.histories, c.backups, c.docs)
	c.names = usernames.New(k, c.people, c.in, c.docs)
	c.calls = calls.New(k, c.people, c.convs, c.groups, route.dial, route.dialUDP)
	c.push = push.New(k, c.people, c.convs, c.groups, c.in.Sync)
	c.jobs = k.NewRunner(c.jobTable())
	c.wire()
	c.calls.ManualRinging = cfg.ManualRinging
	if cfg.DownloadSize > 0 {
		c.files.StartQueue(cfg.DownloadSize)
	}
	return c, nil
}

// Close releases the profile. Run must have returned.
func (c *Client) Close() error {
	if err := c.purge(false); err != nil {
		c.core.Log.Debug("deleted messages are left to the next run", "error", err)
	}
	if err := c.eraseCopies(context.Background()); err != nil {
		c.core.Log.Debug("opened files are left to the next run", "error", err)
	}
	c.bus.close()
	c.core.Log.Debug("closing the profile", "pages_read", c.profile.PagesRead())
	return c.profile.Close()
}

// Discard closes the client and removes its account from this machine. Use it for a new account whose
// recovery phrase could not be shown. Other files in the directory are kept, and the invitation that Create
// used becomes valid again.
func (c *Client) Discard() error {
	if c.invited {
		c.devices.ReturnInvitation()
	}
	c.bus.close()
	return c.profile.Wipe()
}

// Account returns the account and device of the profile.
func (c *Client) Account() Account {
	a := Account{ID: c.core.Me, Device: c.core.Keys.Device(), Cluster: c.core.Cluster.ID,
		ClusterName: c.core.Cluster.Name, Link: LinkOf(c.core.Me)}
	a.WebLink = c.WebLink(a.Link)
	a.Label, a.Generation, a.Revoked = c.core.Keys.Summary()
	a.Copied, a.Deleted = c.core.Keys.Copied(), c.core.Keys.Deleted()
	c.core.Keys.Read(func(s *account.State) { _, a.Replaced = s.Contestable() })
	c.core.View(func(tx *store.Tx) error {
		a.Name, a.Username = c.core.ProfileName(tx), c.mainUsername(tx)
		a.KeysLost = !a.Revoked && core.KeysLost(tx)
		behind := c.core.Behind(tx)
		a.Behind, a.Branched = behind != nil, errors.Is(behind, core.ErrBranched)
		return nil
	})
	return a
}

// CheckActive returns nil while this device belongs to its account, as far as it knows.
// Otherwise it returns a Denied error that says why: the device was revoked or excluded by a recovery, the account was
// deleted, or another copy of this profile is in use. It does no network I/O; [Account] has the same facts as fields.
func (c *Client) CheckActive() error { return c.core.Keys.CheckActive("") }

// WaitOnline returns once the cluster answers. It needs Run. Errors: Unavailable as soon as the cluster
// proves to be out of reach; Denied if this device was revoked; ctx's.
func (c *Client) WaitOnline(ctx context.Context) error { return c.core.WaitOnline(ctx) }

// ProbeNodes probes whether any node answers. Unlike WaitOnline, it does not wait for a cluster that is
// starting. It needs Run. Errors: Unavailable if no node answers; ctx's.
func (c *Client) ProbeNodes(ctx context.Context) error {
	if why, answers := c.core.Diagnose(ctx); !answers && ctx.Err() == nil {
		return why
	}
	return ctx.Err()
}

// Purposes of circuits: requests with different purposes never share one.
const (
	PurposeInbox = core.PurposeInbox // the account's own mailbox
	PurposeSend  = core.PurposeSend  // another mailbox
	PurposeFetch = core.PurposeFetch // another account's public records

	PurposeHistory = histories.PurposeHistory // the one-time mailbox of a history
)
