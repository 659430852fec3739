package node

import (
	"reflect"
	"time"

	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/node/webgate"
)

// Config is the configuration of one node. The YAML file, the environment (SWARMD_LISTEN_CLIENT) and the
// flags (--listen.client) use the same names. Paths in a file are relative to that file.
type Config struct {
	Name            string         `koanf:"name" doc:"name of this node in logs and status"`
	ClusterFile     string         `koanf:"cluster_file" doc:"path of the cluster file (cluster.json)"`
	DataDir         string         `koanf:"data_dir" doc:"directory for all of the node's data; created if missing"`
	IdentityFile    string         `koanf:"identity_file" doc:"path of the node's private key; created at first start if missing"`
	MarkerFile      string         `koanf:"marker_file" doc:"path of the file that records that the node has run; must be writable and outlast data_dir; empty: beside the key"`
	SecretFile      string         `koanf:"secret_file" doc:"path of the cluster secret, the same for all nodes"`
	JoinFile        string         `koanf:"join_file" doc:"path of the secret of a join token, for a node that did not found the cluster; needed once"`
	BootstrapExpect int            `koanf:"bootstrap_expect" doc:"nodes that must register before the first swarms are created, the same on all founders; 1: it founds a cluster that grows; 0: the cluster exists"`
	Incarnation     int            `koanf:"incarnation" doc:"set by earlier releases for nodes that lost their data; do not change it"`
	Join            []string       `koanf:"join" doc:"gossip addresses of other nodes, host:port; names are resolved on every attempt"`
	Roles           []string       `koanf:"roles" doc:"roles of the node: directory, storage, relay; directory is for signers of the cluster file"`
	Zone            string         `koanf:"zone" doc:"site or provider whose nodes can fail together; see swarmd node confirm"`
	Operator        string         `koanf:"operator" doc:"person who controls the node; see swarmd node confirm"`
	Weight          int            `koanf:"weight" doc:"capacity relative to other nodes, 1 to 10000; 100 is normal; see swarmd node confirm"`
	Confirmation    string         `koanf:"confirmation" doc:"the admin's signature of a founder's zone, operator and weight, written by swarmd init; needed once"`
	Listen          Listen         `koanf:"listen"`
	Advertise       Advertise      `koanf:"advertise"`
	AllowLoopback   bool           `koanf:"allow_loopback" doc:"let nodes advertise loopback addresses to each other (all on one machine)"`
	AdminSocket     string         `koanf:"admin_socket" doc:"path of the Unix socket for swarmd's commands; at most 100 bytes"`
	Swarms          int            `koanf:"swarms" doc:"swarms to create at bootstrap; 0 is the larger of 3 and bootstrap_expect"`
	Replication     int            `koanf:"replication" doc:"replicas of a swarm, 1 to 7; 0 is 3"`
	WALSegment      Size           `koanf:"wal_segment" doc:"bytes of a Raft log segment, preallocated per swarm; 0 is 33554432"`
	Limits          Limits         `koanf:"limits"`
	Calls           Calls          `koanf:"calls"`
	Push            Push           `koanf:"push"`
	Web             webgate.Config `koanf:"web"`
	Log             Log            `koanf:"log"`
	ShutdownGrace   time.Duration  `koanf:"shutdown_grace" doc:"time to transfer leadership and flush after SIGTERM"`
	TestFaults      bool           `koanf:"test_faults" doc:"enable the swarmd fault commands; for tests only"`
}

// Listen holds the addresses on which a node accepts connections. An empty host means all interfaces.
type Listen struct {
	Client string `koanf:"client" doc:"clients, host:port (TLS)"`
	Peer   string `koanf:"peer" doc:"other nodes, host:port (mutual TLS)"`
	Gossip string `koanf:"gossip" doc:"gossip, host:port (TCP and UDP)"`
	Ops    string `koanf:"ops" doc:"health, metrics and status page, host:port (plain HTTP, keep it local); empty: none"`
}

// Advertise holds the addresses at which others reach the node.
type Advertise struct {
	Client []string `koanf:"client" doc:"addresses for clients, host:port, all of which may be tried; empty: advertise.peer's host with the client port"`
	Peer   string   `koanf:"peer" doc:"address for other nodes, host:port; a name is resolved at every dial"`
	Gossip string   `koanf:"gossip" doc:"address for gossip, host:port; empty: advertise.peer's host with the gossip port"`
	Ops    []string `koanf:"ops" doc:"further host names under which listen.ops answers, besides addresses, localhost and the node's own"`
}

// Limits are cluster parameters that the directory publishes. They apply only at bootstrap.
type Limits struct {
	MailboxQuota    Size `koanf:"mailbox_quota" doc:"bytes of one mailbox; 0 is the cluster's default"`
	KeepDays        int  `koanf:"keep_days" doc:"days for which mail and files wait for a device, 14 to 365; 0 is 90"`
	StampDifficulty int  `koanf:"stamp_difficulty" doc:"bits of the proof-of-work stamp on unsigned requests, 0 to 32"`
	ClientCircuits  int  `koanf:"client_circuits" doc:"circuits of one client connection; 0 is 64"`
	MaxFile         Size `koanf:"max_file" doc:"bytes of the largest file; 0 is 104857600"`
	InviteOnly      bool `koanf:"invite_only" doc:"a cluster that this node founds requires invitations; later, use swarmd admission"`
}

// Log configures logging, which always goes to stderr.
type Log struct {
	Level  string `koanf:"level" doc:"debug, info, warn or error"`
	Format string `koanf:"format" doc:"text or json"`
}

// Defaults returns the default configuration.
func Defaults() Config {
	return Config{
		ClusterFile:  "cluster.json",
		DataDir:      "data",
		IdentityFile: "node.key",
		SecretFile:   "cluster.secret",
		JoinFile:     "join.secret",
		Roles:        []string{"directory", "storage", "relay"},
		Weight:       directory.DefaultWeight,
		Listen:       Listen{Client: ":7700", Peer: ":7701", Gossip: ":7702", Ops: "127.0.0.1:7703"},
		AdminSocket:  "admin.sock",
		Log:          Log{Level: "info", Format: "text"},
		Limits:       Limits{StampDifficulty: 8},
		Calls:        defaultCalls(),
		Push:         Push{Enabled: true},
		Web:          webgate.Defaults(),

		ShutdownGrace: 10 * time.Second,
	}
}

// Key is one value of the configuration.
type Key struct {
	Name    string // dotted, as in flags: "listen.client"
	Env     string // "SWARMD_LISTEN_CLIENT"
	Doc     string // one line
	Default any
	index   []int
}

// Keys returns every key in the order of Config.
func Keys() []Key {
	d := Defaults()
	var keys []Key
	var walk func(prefix string, index []int, v reflect.Value)
	walk = func(prefix string, index []int, v reflect.Value) {
		for i := range v.NumField() {
			f := v.Type().Field(i)
			name, at := prefix+f.Tag.Get("koanf"), append(index[:len(index):len(index)], i)
			if f.Type.Kind() == reflect.Struct {
				walk(name+".", at, v.Field(i))
				continue
			}
			keys = append(keys, Key{Name: name, Env: envName(name), Doc: f.Tag.Get("doc"),
				Default: v.Field(i).Interface(), index: at})
		}
	}
	walk("", nil, reflect.ValueOf(d))
	return keys
}
