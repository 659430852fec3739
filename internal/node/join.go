package node

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"golang.org/x/crypto/cryptobyte"

	"github.com/starling-swarm/starling/cluster"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/private"
	"github.com/starling-swarm/starling/internal/retry"
	"github.com/starling-swarm/starling/internal/safefile"
	"github.com/starling-swarm/starling/internal/stall"
	"github.com/starling-swarm/starling/internal/text/pasted"
	"github.com/starling-swarm/starling/internal/transport/ports"
	"github.com/starling-swarm/starling/internal/transport/rpc"
	"github.com/starling-swarm/starling/internal/unixms"
)

const (
	tokenPrefix    = "starling:join/"
	tokenVersion   = 2 // 1 held the cluster secret
	maxTokenGossip = 4
	maxToken       = 8192 // characters
)

// JoinToken holds everything that a new machine needs to join a cluster once. Anyone who has it can join
// until it is used or expires.
type JoinToken struct {
	Until  unixms.Time
	Ticket private.Key // the secret that admits the node
	Gossip []string    // gossip addresses of existing nodes
	Link   directory.Link
}

func newJoinToken(i introduction, until time.Time) (*JoinToken, error) {
	link, err := directory.ParseLink(i.Link)
	if err != nil {
		return nil, err
	}
	ticket, err := private.Draw(rand.Reader)
	return &JoinToken{Until: unixms.Of(until), Ticket: ticket, Gossip: i.Gossip, Link: link}, err
}

// Text returns "starling:join/" and base64url of version u8 | until u64 | ticket 32 | count u8 | gossip
// address[u8] ... | cluster link[u16] | the first 4 bytes of SHA-256 of all that.
func (t *JoinToken) Text() string {
	var b cryptobyte.Builder
	ticket := t.Ticket.Reveal()
	b.AddUint8(tokenVersion)
	b.AddUint64(uint64(t.Until))
	b.AddBytes(ticket[:])
	b.AddUint8(uint8(len(t.Gossip)))
	for _, a := range t.Gossip {
		b.AddUint8LengthPrefixed(func(b *cryptobyte.Builder) { b.AddBytes([]byte(a)) })
	}
	b.AddUint16LengthPrefixed(func(b *cryptobyte.Builder) { b.AddBytes([]byte(t.Link.String())) })
	body := b.BytesOrPanic()
	sum := sha256.Sum256(body)
	return tokenPrefix + base64.RawURLEncoding.EncodeToString(append(body, sum[:4]...))
}

// ParseJoinToken parses the output of Text, also if it was pasted from surrounding text. Errors: Invalid.
func ParseJoinToken(s string) (*JoinToken, error) {
	bad := func(why string) (*JoinToken, error) {
		return nil, fault.New(fault.Invalid, "read join token", "%s", why)
	}
	s, err := pasted.Link(s)
	if err != nil {
		return nil, err
	}
	text, ok := pasted.CutPrefix(s, tokenPrefix)
	if !ok || len(s) > maxToken {
		return bad("does not begin with " + tokenPrefix + ", or is too long")
	}
	raw, err := base64.RawURLEncoding.Strict().DecodeString(text)
	if err != nil || len(raw) < 4 {
		return bad("is not base64url, or is truncated")
	}
	body := raw[:len(raw)-4]
	if sum := sha256.Sum256(body); string(sum[:4]) != string(raw[len(body):]) {
		return bad("is truncated or mistyped: its checksum does not match")
	}
	in := cryptobyte.String(body)
	var version, count uint8
	var until uint64
	var ticket [32]byte
	var link cryptobyte.String
	if !in.ReadUint8(&version) || version != tokenVersion {
		return bad("has an unknown version")
	}
	if !in.ReadUint64(&until) || until > 1<<47 || !in.CopyBytes(ticket[:]) ||
		!in.ReadUint8(&count) || count == 0 || count > maxTokenGossip {
		return bad("is malformed")
	}
	t := &JoinToken{Until: unixms.Time(until), Ticket: private.KeyOf(ticket)}
	for range count {
		var a cryptobyte.String
		if !in.ReadUint8LengthPrefixed(&a) {
			return bad("is malformed")
		}
		t.Gossip = append(t.Gossip, string(a))
	}
	if !in.ReadUint16LengthPrefixed(&link) || !in.Empty() {
		return bad("is malformed")
	}
	t.Link, err = directory.ParseLink(string(link))
	return t, err
}

// Joining configures Join. Without a Host, the node advertises its local address on the route to the cluster.
// Without a Port, a node on loopback picks free ones.
type Joining struct {
	Site
	Token *JoinToken
	File  *directory.ClusterFile // nil: fetched from the cluster
	// Elsewhere is set if the node will run on another machine or in a container, whose name and ports cannot
	// be checked here.
	Elsewhere bool
}

// Join writes the files of a new node to j.Out and returns the path of its configuration. If one exists, made is
// false and Join only replaces the token of a node that has not been admitted yet, so it can be repeated.
//
// Errors: Unavailable (no node answers), Denied (the token has expired), Exists (j.Out holds a node of another
// cluster, or with ErrRemoved one that was removed), Invalid.
func Join(ctx context.Context, j Joining) (config string, made bool, err error) {
	config = filepath.Join(j.Out, "swarmd.yaml")
	if _, err := os.Stat(config); err == nil {
		return config, false, rejoin(config, j.Token)
	}
	if err := j.Token.checkExpiry(); err != nil {
		return "", false, err
	}
	file, err := j.clusterFile(ctx)
	if err != nil {
		return "", false, err
	}
	if j.Host == "" {
		source, translated, err := sourceFor(ctx, directory.DirectAddrs(j.Token.Link.Bootstrap[0].ClientAddrs))
		if err != nil {
			return "", false, err
		}
		if translated {
			return "", false, fault.New(fault.Invalid, "join cluster", "this machine has the private address %s, "+
				"which the cluster cannot reach: give its public name or address as --host", source)
		}
		j.Host = source.String()
	}
	c, err := j.config()
	if err == nil {
		err = j.vacantData(c)
	}
	if err == nil && j.Elsewhere {
		err = j.checkMapping(c)
	} else if err == nil {
		err = j.check(ctx, c)
	}
	if err != nil {
		return "", false, err
	}
	return config, true, newcomer(j.Out, c, file, j.Token)
}

// clusterFile fetches the cluster file, or checks the given one. That may list only nodes that are gone, so it gets
// the token's nodes first.
func (j *Joining) clusterFile(ctx context.Context) (*directory.ClusterFile, error) {
	link := j.Token.Link
	if j.File == nil {
		return rpc.FollowLink(ctx, link, nil)
	}
	if err := link.Accept(j.File); err != nil {
		return nil, err
	}
	file := *j.File
	file.Bootstrap = slices.Clone(link.Bootstrap)
	for _, b := range j.File.Bootstrap {
		known := slices.ContainsFunc(link.Bootstrap, func(l directory.Bootstrap) bool {
			return l.NodeID == b.NodeID && slices.Equal(l.ClientAddrs, b.ClientAddrs)
		})
		if !known && len(file.Bootstrap) < directory.MaxBootstrap {
			file.Bootstrap = append(file.Bootstrap, b)
		}
	}
	return &file, nil
}

// vacantData fails if another node has left its keys or data. The files that an interrupted Join wrote do not count.
func (j *Joining) vacantData(c Config) error {
	own := j.resolved(c)
	for _, path := range j.files(c) {
		if _, err := os.Lstat(path); err == nil && path != own.JoinFile && path != own.ClusterFile &&
			filepath.Base(path) != AdminKeyFile {
			return fault.New(fault.Exists, "join cluster", "%s exists, and was left as it is", path)
		}
	}
	return nil
}

func (t *JoinToken) checkExpiry() error {
	if until := t.Until.Time(); time.Now().After(until) {
		return fault.New(fault.Denied, "join cluster", "the token expired at %s", until.UTC().Format(time.RFC3339))
	}
	return nil
}

// rejoin handles a token for a node whose configuration exists.
func rejoin(config string, t *JoinToken) error {
	loaded, err := Load(Layers{File: config})
	if err != nil {
		return err
	}
	c := loaded.Config
	file, err := ReadClusterFile(c.ClusterFile)
	if err != nil {
		return err
	}
	if file.ID != t.Link.ID {
		return fault.New(fault.Exists, "join cluster", "%s holds a node of another cluster, %q", filepath.Dir(config),
			file.Name)
	}
	if WasRemoved(c) {
		return fault.Wrap(fault.Exists, "join cluster with the node in "+filepath.Dir(config), ErrRemoved)
	}
	if _, err := os.Stat(c.SecretFile); !errors.Is(err, os.ErrNotExist) {
		return err // nil if it was admitted
	}
	if err := t.checkExpiry(); err != nil {
		return err
	}
	return safefile.Replace(c.JoinFile, secretText(t.Ticket))
}

// IsAdmitted reports whether there is a node with the given configuration that no longer needs a token.
func IsAdmitted(config string) bool {
	loaded, err := Load(Layers{File: config})
	if err != nil {
		return false
	}
	_, err = os.Stat(loaded.Config.SecretFile)
	return err == nil
}

// newcomer writes the files of a joining node. The configuration is written last, so that its absence reveals
// an interrupted call.
func newcomer(dir string, c Config, file *directory.ClusterFile, t *JoinToken) error {
	body, err := file.Encode()
	if err != nil {
		return err
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return fault.Wrap(fault.Invalid, "join cluster", err)
	}
	if err := safefile.Replace(filepath.Join(dir, c.JoinFile), secretText(t.Ticket)); err != nil {
		return err
	}
	if err := safefile.ReplaceMode(filepath.Join(dir, "cluster.json"), body, plainMode); err != nil {
		return err
	}
	return safefile.ReplaceMode(filepath.Join(dir, "swarmd.yaml"), c.yaml(), plainMode)
}

// secretText encodes a secret in the format of ReadSecret.
func secretText(k private.Key) []byte {
	b := k.Reveal()
	return []byte(hex.EncodeToString(b[:]) + "\n")
}

// Admit has the cluster register a node that Join has written, without running it. It does nothing if the node has
// been admitted. Errors: those of cluster.Join and Run.
func (n *Node) Admit(ctx context.Context) error {
	if !n.secret.IsZero() {
		return nil
	}
	data, err := n.openData()
	if err != nil {
		return err
	}
	defer data.close()
	return n.joinOnce(ctx, n.clusterConfig(data, nil, nil))
}

// Discard deletes the files of a node that Join has just written and the cluster has refused, so that it can be
// repeated with other settings.
func (j *Joining) Discard() error {
	r, err := FindRemains(filepath.Join(j.Out, ConfigFile))
	if err != nil {
		return err
	}
	for _, path := range r.Files {
		if filepath.Base(path) != AdminKeyFile {
			err = errors.Join(err, os.RemoveAll(path))
		}
	}
	return err
}

// join calls joinOnce until the cluster is available.
func (n *Node) join(ctx context.Context, cfg cluster.Config) error {
	for pause := time.Second; ; pause = retry.Double(pause, time.Second, time.Minute) {
		err := n.joinOnce(ctx, cfg)
		if ctx.Err() != nil {
			return nil // shutting down
		}
		if !errors.Is(err, fault.Unavailable) {
			return err
		}
		n.log.Warn("no node of the cluster has admitted this one yet", "err", err)
		select {
		case <-time.After(pause):
		case <-ctx.Done():
			return nil
		}
	}
}

// joinOnce exchanges the node's join token for the cluster secret and saves that. Meanwhile it keeps the node's ports
// open for the cluster to try.
func (n *Node) joinOnce(ctx context.Context, cfg cluster.Config) error {
	var accepting sync.WaitGroup
	defer accepting.Wait()
	for what, addr := range map[string]string{"nodes": n.cfg.Listen.Peer, "clients": n.cfg.Listen.Client} {
		l, err := n.listen(what, addr)
		if err != nil {
			return fault.Wrap(fault.Invalid, "join cluster", err)
		}
		defer l.Close()
		accepting.Go(func() {
			for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
				_ = conn.Close()
			}
		})
	}
	secret, err := n.askToJoin(ctx, cfg)
	if err != nil {
		return err
	}
	n.secret = secret
	return safefile.Replace(n.cfg.SecretFile, secretText(secret))
}

// Timeouts for each node that is asked to admit this one.
const (
	joinDialTimeout = 10 * time.Second
	joinTimeout     = 30 * time.Second // both ends look up names and try ports; the directory's download is extra
)

// askToJoin tries the bootstrap nodes in turn until one answers.
func (n *Node) askToJoin(ctx context.Context, cfg cluster.Config) (secret private.Key, err error) {
	var last error
	for _, b := range n.file.Bootstrap {
		dialing, cancel := context.WithTimeout(ctx, joinDialTimeout)
		conn, err := rpc.Connect(dialing, b.NodeID, b.ClientAddrs, n.faults.Dial)
		cancel()
		if err != nil {
			last = errors.Join(last, fault.New(fault.Unavailable, "reach node", "%v", err)) // even if another answers
			continue
		}
		limited, cancel := stall.WithTimeout(ctx, joinTimeout)
		secret, err = cluster.Join(limited, cfg, conn)
		cancel()
		_ = conn.Close()
		if !errors.Is(err, fault.Unavailable) {
			return secret, err
		}
		last = errors.Join(last, err)
	}
	return secret, fault.Wrap(fault.Unavailable, "join cluster", last)
}

// config returns the configuration of the joining node.
func (j *Joining) config() (c Config, err error) {
	site := j.Site
	if site.loopback() && site.Port == 0 {
		if site.Port, err = ports.Take(portsPerNode); err != nil {
			return c, err
		}
	}
	c, err = site.config()
	c.Join, c.Roles = j.Token.Gossip, []string{"storage", "relay"}
	return c, err
}
