package node

import (
	"fmt"
	"math"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/node/webpush"
)

// maxSocketPath is the longest socket path allowed. It fits in sockaddr_un with room to spare.
const maxSocketPath = 100

var roleNames = map[string]directory.Role{
	"directory": directory.RoleDirectory, "storage": directory.RoleStorage, "relay": directory.RoleRelay,
}

// fill derives the advertised addresses that were left empty.
func (c *Config) fill() {
	if c.Advertise.Peer == "" {
		return // reported by Validate
	}
	host, _, err := net.SplitHostPort(c.Advertise.Peer)
	if err != nil {
		return
	}
	withPortOf := func(listen string) string {
		_, port, err := net.SplitHostPort(listen)
		if err != nil {
			return ""
		}
		return net.JoinHostPort(host, port)
	}
	if c.Advertise.Gossip == "" {
		c.Advertise.Gossip = withPortOf(c.Listen.Gossip)
	}
	if len(c.Advertise.Client) == 0 {
		if a := withPortOf(c.Listen.Client); a != "" {
			c.Advertise.Client = []string{a}
		}
	}
}

// Validate returns every problem of c; none means that the node can be started with it. It reads no file and
// resolves no name.
func (c *Config) Validate() Problems {
	var p Problems
	bad := func(key, format string, args ...any) { p = append(p, key+": "+fmt.Sprintf(format, args...)) }
	for _, f := range []struct{ key, v string }{
		{"cluster_file", c.ClusterFile}, {"data_dir", c.DataDir}, {"identity_file",
			c.IdentityFile}, {"secret_file", c.SecretFile},
	} {
		if f.v == "" {
			bad(f.key, "is empty, want a path")
		}
	}
	if len(c.AdminSocket) > maxSocketPath {
		bad("admin_socket", "path has %d bytes, want at most %d", len(c.AdminSocket), maxSocketPath)
	}
	if n := c.BootstrapExpect; n < 0 || n == 2 || n > 1000 {
		bad("bootstrap_expect", "is %d, want 3 to 1000, 1 for swarmd create, or 0 for a cluster that exists",
			n)
	}
	if c.Limits.InviteOnly && c.BootstrapExpect == 0 {
		bad("limits.invite_only", "is only for a new cluster; run swarmd admission invite-only")
	}
	if len(c.Roles) == 0 {
		bad("roles", "is empty, want some of directory, storage, relay")
	}
	for _, r := range c.Roles {
		if _, ok := roleNames[r]; !ok {
			bad("roles", "has %q, want directory, storage or relay", r)
		}
	}
	between := func(key string, v, lo, hi int) {
		if v < lo || v > hi {
			bad(key, "is %d, want %d to %d", v, lo, hi)
		}
	}
	between("incarnation", c.Incarnation, 0, directory.MaxIncarnation)
	between("weight", c.Weight, 1, directory.MaxWeight)
	for _, label := range [][2]string{{"zone", c.Zone}, {"operator", c.Operator}} {
		if len(label[1]) > directory.MaxLabel {
			bad(label[0], "has %d bytes, want at most %d", len(label[1]), directory.MaxLabel)
		}
	}
	if c.Confirmation != "" && c.founderCertificate() == nil {
		bad("confirmation", "is damaged: delete it, and run swarmd node confirm once the cluster runs")
	}
	between("swarms", c.Swarms, 0, 64)
	between("replication", c.Replication, 0, 7)
	between("limits.stamp_difficulty", c.Limits.StampDifficulty, 0, 32)
	between("limits.client_circuits", c.Limits.ClientCircuits, 0, 65_535)
	if c.Limits.KeepDays != 0 {
		between("limits.keep_days", c.Limits.KeepDays, directory.MinKeepDays, directory.MaxKeepDays)
	}
	between("limits.mailbox_quota", int(c.Limits.MailboxQuota), 0, min(1<<40, math.MaxInt))
	between("limits.max_file", int(c.Limits.MaxFile), 0, min(1<<40, math.MaxInt))
	between("calls.max", c.Calls.Max, 1, 100_000)
	between("calls.per_address", c.Calls.PerAddress, 1, 100_000)
	between("calls.kbits", c.Calls.Kbits, 150, 1_000_000)
	for _, host := range c.Push.Hosts {
		if !webpush.ValidHost(host) {
			bad("push.hosts", "has %q, want a DNS name in lower case, such as push.example.net or *.example.net", host)
		}
	}
	if c.Calls.MaxDuration < time.Minute {
		bad("calls.max_duration", "is %v, want 1m or more", c.Calls.MaxDuration)
	}
	if c.WALSegment != 0 {
		between("wal_segment", int(c.WALSegment), 1<<20, 1<<30)
	}
	if !slices.Contains([]string{"debug", "info", "warn", "error"}, c.Log.Level) {
		bad("log.level", "is %q, want debug, info, warn or error", c.Log.Level)
	}
	if !slices.Contains([]string{"text", "json"}, c.Log.Format) {
		bad("log.format", "is %q, want text or json", c.Log.Format)
	}
	if c.ShutdownGrace < 0 {
		bad("shutdown_grace", "is %v, want 0 or more", c.ShutdownGrace)
	}
	return slices.Concat(p, c.validateAddresses(), c.validateWeb(c.Web))
}

func (c *Config) validateAddresses() Problems {
	var p Problems
	bad := func(key, format string, args ...any) { p = append(p, key+": "+fmt.Sprintf(format, args...)) }
	for _, l := range []struct{ key, v string }{
		{"listen.client", c.Listen.Client}, {"listen.peer", c.Listen.Peer}, {"listen.gossip",
			c.Listen.Gossip}, {"listen.ops", c.Listen.Ops},
	} {
		if l.key == "listen.ops" && l.v == "" {
			continue
		}
		if _, err := splitAddr(l.v); err != nil {
			bad(l.key, "%v", err)
		}
	}
	reachable := func(key, addr string) {
		host, err := splitAddr(addr)
		switch {
		case err != nil:
			bad(key, "%v", err)
		case host == "":
			bad(key, "%q names no host, want an address that others can reach", addr)
		case unreachable(host, c.AllowLoopback):
			bad(key, "%q cannot be reached from other machines; set it to this machine's address, "+
				"or allow_loopback: true if all nodes run here", addr)
		}
	}
	if c.Advertise.Peer == "" {
		bad("advertise.peer", "is empty, want the host:port at which other nodes reach this one")
	} else {
		reachable("advertise.peer", c.Advertise.Peer)
		reachable("advertise.gossip", c.Advertise.Gossip)
	}
	for _, a := range c.Advertise.Client {
		if host, err := splitAddr(a); err != nil {
			bad("advertise.client", "%v", err)
		} else if host == "" {
			bad("advertise.client", "%q names no host", a)
		}
	}
	for _, a := range c.Join {
		if host, err := splitAddr(a); err != nil {
			bad("join", "%v", err)
		} else if host == "" {
			bad("join", "%q names no host", a)
		}
	}
	return p
}

func splitAddr(addr string) (host string, err error) {
	host, port, err := net.SplitHostPort(addr)
	if err != nil {
		return "", fmt.Errorf("%q is not host:port", addr)
	}
	if n, err := strconv.ParseUint(port, 10, 16); err != nil || n == 0 {
		return "", fmt.Errorf("%q has port %q, want 1 to 65535", addr, port)
	}
	return host, nil
}

// unreachable reports whether host is a wildcard, or a loopback address and those are not allowed.
func unreachable(host string, allowLoopback bool) bool {
	if strings.EqualFold(host, "localhost") {
		return !allowLoopback
	}
	ip, err := netip.ParseAddr(host)
	if err != nil {
		return false // a host name is resolved only when dialled
	}
	return ip.IsUnspecified() || ip.IsLoopback() && !allowLoopback
}

func (c *Config) roles() (r directory.Role) {
	for _, name := range c.Roles {
		r |= roleNames[name]
	}
	return r
}
