package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"time"

	"github.com/gofrs/flock"

	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/transport/machinenet"
	"github.com/starling-swarm/starling/internal/volume"
)

// The directories of the packages and of deploy/systemd/swarmd.service.
const (
	PackagedDir  = "/etc/swarmd"
	PackagedData = "/var/lib/swarmd"
)

// firstUserPort is the lowest port that a process can open without privileges.
const firstUserPort = 1024

// Files in a node's directory.
const (
	ConfigFile   = "swarmd.yaml"
	AdminKeyFile = "admin.key"
)

// Site specifies where a new node keeps its files and how others reach it.
type Site struct {
	Out    string // directory for its keys and configuration, and unless it is PackagedDir for its data
	Name   string // "" is the directory's name, or the host for PackagedDir
	Host   string // name or address by which others reach this machine
	Port   int    // first of four, or if it is below 1024 only that for clients; 0: 7700
	Listen string // the IP address to listen on; "": all
	Data   string // directory for its data; "": in Out, or PackagedData
	// Clients are the addresses for clients, host:port; none: Host with the first port.
	Clients []string

	Zone, Operator string
	Weight         int // 0: the default

	Resolve func(ctx context.Context, host string) ([]string, error) // nil: the machine's resolver

	embedded bool // the node is part of an Embedded, whose network may be in memory
}

// Packaged reports whether the node has the layout of the packages.
func (s *Site) Packaged() bool { return filepath.Clean(s.Out) == PackagedDir }

var hostName = regexp.MustCompile(`^([a-z0-9_]([a-z0-9_-]*[a-z0-9_])?\.)*[a-z0-9_]([a-z0-9_-]*[a-z0-9_])?$`)

// host returns Host in lower case, without spaces, brackets and a trailing dot.
func (s *Site) host() string {
	return strings.TrimSuffix(strings.ToLower(strings.Trim(s.Host, "[] \t\r\n")), ".")
}

func (s *Site) loopback() bool {
	ip, err := netip.ParseAddr(s.host())
	return err == nil && ip.IsLoopback() || s.host() == "localhost"
}

// config returns the configuration of a node at s.
func (s *Site) config() (Config, error) {
	c := Defaults()
	host, port := s.host(), cmp.Or(s.Port, clientPort)
	if _, err := netip.ParseAddr(host); err != nil && (len(host) > 240 || !hostName.MatchString(host)) {
		return c, fault.New(fault.Invalid, "configure node", "host %q is not a host name or an IP address; "+
			"give it without a scheme, port or path", s.Host)
	}
	if port < 1 || port+portsPerNode > 65_536 {
		return c, fault.New(fault.Invalid, "configure node", "port %d, want 1 to %d", port,
			65_536-portsPerNode)
	}
	c.Name, c.Zone = cmp.Or(s.Name, filepath.Base(s.Out)), s.Zone
	c.Operator, c.Weight = s.Operator, cmp.Or(s.Weight, c.Weight)
	if s.Packaged() {
		c.Name, c.DataDir, c.AdminSocket = cmp.Or(s.Name, host), PackagedData, PackagedData+"/admin.sock"
	} else if path := filepath.Join(s.Out, c.AdminSocket); len(path) > maxSocketPath && !s.embedded {
		return c, fault.New(fault.Invalid, "configure node", "the path of %s has %d bytes, want at most %d: "+
			"choose a shorter directory", path, len(path), maxSocketPath)
	}
	if s.embedded {
		c.AdminSocket = ""
	}
	if s.Data != "" {
		var err error
		if c.DataDir, err = filepath.Abs(s.Data); err != nil {
			return c, fault.Wrap(fault.Invalid, "configure node", err)
		}
	}
	others := port
	if port < firstUserPort { // the ports that follow belong to other services, and providers block some
		others = clientPort
	}
	c.Advertise = Advertise{Client: []string{hostPort(host, port)}, Peer: hostPort(host, others+1),
		Gossip: hostPort(host, others+2)}
	if len(s.Clients) > 0 {
		c.Advertise.Client = s.Clients
	}
	listen := ""
	if c.AllowLoopback = s.loopback() || s.embedded; c.AllowLoopback {
		listen, c.WALSegment = host, embeddedWAL
	}
	if s.Listen != "" {
		ip, err := netip.ParseAddr(strings.Trim(s.Listen, "[]"))
		if err != nil {
			return c, fault.New(fault.Invalid, "configure node", "cannot listen on %q: want one of this machine's "+
				"IP addresses, without a port", s.Listen)
		}
		listen = ip.String()
	}
	c.Listen = Listen{Client: hostPort(listen, port), Peer: hostPort(listen, others+1),
		Gossip: hostPort(listen, others+2), Ops: hostPort("127.0.0.1", others+3)}
	if problems := c.Validate(); len(problems) > 0 {
		return c, fmt.Errorf("configure node: %w", problems)
	}
	return c, nil
}

// ErrHost and ErrPort are in the chain of the errors for a name that does not resolve and a port in use.
var (
	ErrHost = errors.New("it does not resolve")
	ErrPort = errors.New("choose other ports, or stop the program that uses it")
)

// checkMapping is the part of check that also holds for a container on this machine.
func (s *Site) checkMapping(c Config) error {
	dir := s.resolved(c).DataDir
	if err := volume.CheckMapping(dir); err != nil {
		return fault.Wrap(fault.Invalid, "use data directory "+dir, err)
	}
	return nil
}

// check returns an error if the node of c could not start. Errors: Invalid with ErrHost, ErrPort or volume.ErrNoMapping.
func (s *Site) check(ctx context.Context, c Config) error {
	if _, err := netip.ParseAddr(s.host()); err != nil {
		resolve := s.Resolve
		if resolve == nil {
			resolve = machinenet.LookupHost
		}
		ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
		defer cancel()
		if _, err := resolve(ctx, s.host()); err != nil {
			return fault.Wrap(fault.Invalid, fmt.Sprintf("look up host %q", s.host()), ErrHost)
		}
	}
	if s.embedded {
		return nil
	}
	if err := s.checkMapping(c); err != nil {
		return err
	}
	inUse := func(err error) error {
		if errors.Is(err, fs.ErrPermission) || errors.Is(err, syscall.EADDRNOTAVAIL) {
			return explainListen("check ports", fault.Invalid, err)
		}
		return &fault.Error{Kind: fault.Invalid, Op: "check ports", Detail: err.Error(), Cause: ErrPort}
	}
	for _, addr := range []string{c.Listen.Client, c.Listen.Peer, c.Listen.Gossip, c.Listen.Ops} {
		l, err := machinenet.Listen("tcp", addr)
		if err != nil {
			return inUse(err)
		}
		_ = l.Close()
	}
	l, err := machinenet.ListenPacket("udp", c.Listen.Gossip)
	if err != nil {
		return inUse(err)
	}
	return l.Close()
}

// explainListen wraps the error of opening a port, with the remedy if the system's text does not suggest it.
func explainListen(op string, kind fault.Kind, err error) error {
	switch {
	case errors.Is(err, fs.ErrPermission):
		return fault.New(kind, op, "%v: a port below %d needs the packaged service, or the sysctl "+
			"net.ipv4.ip_unprivileged_port_start", err, firstUserPort)
	case errors.Is(err, syscall.EADDRNOTAVAIL):
		return fault.New(kind, op, "%v: this machine does not have that address", err)
	}
	return fault.Wrap(kind, op, err)
}

// resolved returns c with the paths that Load would give it.
func (s *Site) resolved(c Config) Config {
	source := make(map[string]string)
	for _, k := range Keys() {
		source[k.Name] = "default"
	}
	c.resolve(s.Out, source)
	return c
}

// files returns the paths of the files that a node at s may have.
func (s *Site) files(c Config) []string {
	c = s.resolved(c)
	paths := []string{filepath.Join(s.Out, ConfigFile), filepath.Join(s.Out, AdminKeyFile), c.ClusterFile,
		c.IdentityFile, c.marker().besideKey, c.SecretFile, c.JoinFile}
	entries, _ := os.ReadDir(c.DataDir) // populate reports a directory that cannot be used
	for _, e := range entries {
		if isNodeData(e.Name()) {
			paths = append(paths, filepath.Join(c.DataDir, e.Name()))
		}
	}
	return paths
}

// vacant returns an error if s holds any part of a node. Errors: Exists, Invalid.
func (s *Site) vacant(op string, c Config) error {
	for _, path := range s.files(c) {
		if _, err := os.Lstat(path); err == nil {
			return fault.New(fault.Exists, op, "%s exists, and was left as it is", path)
		} else if !errors.Is(err, fs.ErrNotExist) {
			return fault.Wrap(fault.Invalid, op, err)
		}
	}
	return nil
}

// populate runs write in a vacant site, and removes what it wrote if it fails. Errors: those of vacant and
// write.
func (s *Site) populate(op string, c Config, write func() error) (err error) {
	for _, dir := range []string{s.Out, s.resolved(c).DataDir} {
		if _, missing := os.Stat(dir); missing == nil {
			continue
		}
		if err := os.MkdirAll(dir, 0o700); err != nil {
			return fault.Wrap(fault.Invalid, op, err)
		}
		defer func() {
			if err != nil {
				_ = os.Remove(dir)
			}
		}()
	}
	// Lock, so that a process that fails does not remove the files of a concurrent one.
	lock := flock.New(filepath.Join(s.Out, "swarmd.lock"))
	if ok, err := lock.TryLock(); err != nil {
		return fault.Wrap(fault.Invalid, op, err)
	} else if !ok {
		return fault.New(fault.Exists, op, "another process is writing a node to %s", s.Out)
	}
	defer os.Remove(lock.Path())
	defer lock.Close()
	if err := s.vacant(op, c); err != nil {
		return err
	}
	if err = write(); err != nil {
		for _, path := range s.files(c) {
			_ = os.RemoveAll(path)
		}
	}
	return err
}
