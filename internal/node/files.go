package node

import (
	"cmp"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"encoding/hex"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/gofrs/flock"

	"github.com/starling-swarm/starling/cluster"
	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/private"
	"github.com/starling-swarm/starling/internal/safefile"
	"github.com/starling-swarm/starling/internal/text/input"
	"github.com/starling-swarm/starling/internal/volume"
)

// DataVersion is the version of the layout of a node's data directory. A node refuses a newer one.
// Version 1 is ambiguous: it was written for both the first layout and the second. Version 3 has the files of version 2,
// which may hold the commands and records of protocol 4. Version 4 adds the record of the last backup, and gossip
// addresses to the record of the peers. Version 5 adds spares, parity and unfinished transfers to the mailbox stores.
// Version 6 adds the spares of headers, and the commands and records of protocol 7. Version 7 adds those of protocol 8.
const DataVersion = 7

// ErrNewerData is in the chain of the error for a data directory that a newer swarmd has written.
var ErrNewerData = fault.ErrNewer

// lockFile is locked while a node has its data directory open.
const lockFile = "lock"

// maxKeyFile limits the size of a file with a key, in bytes.
const maxKeyFile = 64 << 10

// ReadIdentity reads a node's private key, which is PKCS #8 in PEM. Errors: NotFound, Invalid.
func ReadIdentity(path string) (key private.SigningKey, err error) {
	body, err := input.ReadFile(path, maxKeyFile)
	if err != nil {
		return key, fault.Wrap(kindOfFile(err), "read identity", err)
	}
	block, _ := pem.Decode(input.Lines(body))
	if block == nil || block.Type != "PRIVATE KEY" {
		return key, fault.New(fault.Invalid, "read identity "+path, "has no PEM block PRIVATE KEY")
	}
	parsed, err := x509.ParsePKCS8PrivateKey(block.Bytes)
	if err != nil {
		return key, fault.New(fault.Invalid, "read identity "+path, "is not a PKCS #8 key")
	}
	ed, ok := parsed.(ed25519.PrivateKey)
	if !ok {
		return key, fault.New(fault.Invalid, "read identity "+path, "is %T, want an Ed25519 key", parsed)
	}
	return private.SigningKeyOf(ed)
}

// NewIdentity makes a private key and writes it to path, which must not exist. Errors: Exists, Internal, or
// the disk's.
func NewIdentity(path string) (key private.SigningKey, err error) {
	seed, err := private.Draw(rand.Reader)
	if err != nil {
		return key, err
	}
	return seed.Signing(), writeIdentity(path, seed.Signing())
}

// writeIdentity writes key to path, which must not exist.
func writeIdentity(path string, key private.SigningKey) error {
	pub := key.Public()
	der, err := x509.MarshalPKCS8PrivateKey(key.Reveal())
	if err != nil {
		return fault.Wrap(fault.Internal, "make identity", err)
	}
	body := pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der})
	body = append([]byte("# key of "+ident.NodeIDOf(pub[:]).String()+"\n"), body...)
	return writeSecret(path, body)
}

// ReadSecret reads the cluster secret: 64 hexadecimal digits. Errors: NotFound, Invalid.
func ReadSecret(path string) (private.Key, error) {
	var s [private.Size]byte
	body, err := input.ReadFile(path, maxKeyFile)
	if err != nil {
		return private.Key{}, fault.Wrap(kindOfFile(err), "read cluster secret", err)
	}
	text := strings.TrimSpace(string(body))
	if n, err := hex.Decode(s[:], []byte(text[:min(len(text), 64)])); len(text) != 64 || err != nil || n != 32 {
		// The text is secret, so report neither it nor the decoder's error, which quotes it.
		return private.Key{}, fault.New(fault.Invalid, "read cluster secret "+path,
			"is not 64 hexadecimal digits")
	}
	return private.KeyOf(s), nil
}

// ReadClusterFile reads and checks a cluster file. Errors: NotFound, Invalid, and those of
// directory.ParseClusterFile.
func ReadClusterFile(path string) (*directory.ClusterFile, error) {
	body, err := input.ReadFile(path, directory.MaxFileSize)
	if err != nil {
		return nil, fault.Wrap(kindOfFile(err), "read cluster file", err)
	}
	cf, err := directory.ParseClusterFile(body)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, cli.UserFile(err))
	}
	return cf, nil
}

func kindOfFile(err error) fault.Kind {
	if errors.Is(err, fs.ErrNotExist) {
		return fault.NotFound
	}
	return fault.Invalid
}

// writeSecret writes a new file that only its owner may read. Errors: Exists.
func writeSecret(path string, body []byte) error {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if errors.Is(err, fs.ErrExist) {
		return fault.New(fault.Exists, "write "+path, "file exists")
	}
	if err != nil {
		return err
	}
	_, err = f.Write(body)
	return errors.Join(err, f.Sync(), f.Close())
}

// dataDir is an open data directory: locked, of a known version, and of one node.
type dataDir struct {
	path string
	info dataInfo
	lock *flock.Flock

	damaged []byte // the contents of node.json if they did not parse
}

// dataInfo is the content of node.json, which identifies the owner of a data directory.
type dataInfo struct {
	V           int             `json:"v"`
	Node        ident.NodeID    `json:"node"`
	Cluster     ident.ClusterID `json:"cluster"`
	Incarnation uint32          `json:"incarnation"` // as configured when the directory was claimed
	MadeAt      int64           `json:"made_at"`     // Unix milliseconds
}

// openData locks the data directory and checks that it belongs to this node, cluster and incarnation. It claims
// an empty one. Errors: Exists (another process has it open), Denied (it has another owner), and ErrNewerData.
func (n *Node) openData() (*dataDir, error) {
	path := n.cfg.DataDir
	op := "open data directory " + path
	if err := checkWritable(path); err != nil {
		return nil, fault.Wrap(fault.Invalid, op, err)
	}
	if err := volume.CheckMapping(path); err != nil {
		return nil, fault.Wrap(fault.Invalid, op, err)
	}
	ran := n.cfg.marker()
	if err := ran.checkOutside(path); err != nil {
		return nil, fault.Wrap(fault.Invalid, op, err)
	}
	d := &dataDir{path: path, lock: flock.New(filepath.Join(path, lockFile))}
	ok, err := d.lock.TryLock()
	if err != nil {
		return nil, fault.Wrap(fault.Invalid, op, err)
	}
	if !ok {
		return nil, fault.New(fault.Exists, op, "another process has it open")
	}
	want := dataInfo{V: DataVersion, Node: n.id, Cluster: n.file.ID, Incarnation: uint32(n.cfg.Incarnation)}
	// Create has claimed the directory of a cluster's only founder. If that is gone, the founder must not
	// found the cluster a second time.
	if n.cfg.BootstrapExpect == 1 {
		if err := cluster.Claim(path, true); err != nil {
			d.close()
			return nil, err
		}
	}
	if err := d.claim(op, ran, want, n.log); err != nil {
		d.close()
		return nil, err
	}
	// The marker may have been lost or moved since the directory was claimed. Earlier releases ran without
	// it then, and an upgrade must not stop such a node; with empty data, claim does.
	if err := ran.record(want.Incarnation); err != nil && n.cfg.MarkerFile == "" {
		n.log.Warn("set marker_file to a writable place outside the data directory", "err", err)
	} else if err != nil {
		d.close()
		return nil, fault.Wrap(fault.Invalid, op, err)
	}
	return d, nil
}

// ErrDataDir is in the chain of the error for a data directory that the process may not write to.
var ErrDataDir = errors.New("it is not writable")

// checkWritable creates a data directory if it is missing. It opens the lock for writing, which locking does not.
func checkWritable(dir string) error {
	err := os.MkdirAll(dir, 0o700)
	if err == nil {
		var f *os.File
		if f, err = os.OpenFile(filepath.Join(dir, lockFile), os.O_WRONLY|os.O_CREATE, 0o600); err == nil {
			return f.Close()
		}
	}
	if errors.Is(err, fs.ErrPermission) || errors.Is(err, syscall.EROFS) {
		return fmt.Errorf("%w: %w", ErrDataDir, err)
	}
	return err
}

// claim checks that d belongs to want, or claims it if it has no owner.
func (d *dataDir) claim(op string, ran marker, want dataInfo, log *slog.Logger) error {
	file := filepath.Join(d.path, "node.json")
	body, err := os.ReadFile(file)
	if errors.Is(err, fs.ErrNotExist) {
		// A node that has voted must not vote again with empty state, so its replicas get new identities.
		last, ranErr := ran.last()
		lost := !errors.Is(ranErr, fs.ErrNotExist) && (ranErr != nil || uint64(want.Incarnation) <= last)
		if lost {
			log.Warn("the data directory is empty, but this node has run before: its data is rebuilt "+
				"from the other nodes; if a disk is only not mounted, stop the node and mount it", "dir",
				d.path)
		}
		// Write the markers before node.json. A crash in between costs an incarnation; the other order could
		// lose votes.
		if err := ran.record(want.Incarnation); err != nil {
			return fault.Wrap(fault.Invalid, op, err)
		}
		if err := cluster.Claim(d.path, lost); err != nil {
			return err
		}
		return d.write(op, file, want)
	}
	if err != nil {
		return fault.Wrap(fault.Invalid, op, err)
	}
	var version struct{ V int } // alone, since a later version may change the other fields
	if json.Unmarshal(body, &version) == nil && version.V > DataVersion {
		return fault.Newer(op, version.V, DataVersion)
	}
	if err := json.Unmarshal(body, &d.info); err != nil {
		// The file can be rebuilt from the configuration and the marker.
		if last, ranErr := ran.last(); ranErr != nil || last != uint64(want.Incarnation) {
			return fault.Wrap(fault.Corrupt, op, err)
		}
		log.Warn("node.json is damaged and will be recreated", "file", file, "err", err)
		d.info, d.damaged = want, body
		return nil // commit writes it, once the other files are known to be of this release
	}
	// None of these files has a checksum, so a flipped bit looks like another owner.
	const ifDamaged = "; if node.json is damaged, delete it"
	switch {
	case d.info.V < 1:
		return fault.New(fault.Corrupt, op, "version %d"+ifDamaged, d.info.V)
	case d.info.Node != want.Node:
		return fault.New(fault.Denied, op, "belongs to node %s, the identity is %s"+ifDamaged+
			"; if the key is, restore it from a backup", d.info.Node.Short(), want.Node.Short())
	case d.info.Cluster != want.Cluster:
		return fault.New(fault.Denied, op, "belongs to cluster %s, but the cluster file is for %s"+ifDamaged,
			d.info.Cluster, want.Cluster)
	case d.info.Incarnation != want.Incarnation:
		return fault.New(fault.Denied, op, "belongs to incarnation %d, the configuration says %d"+ifDamaged,
			d.info.Incarnation, want.Incarnation)
	}
	return nil
}

// commit marks the directory as one of DataVersion, which earlier releases refuse.
func (d *dataDir) commit() error {
	op, file := "open data directory "+d.path, filepath.Join(d.path, "node.json")
	if d.damaged != nil {
		if err := safefile.Replace(file+".damaged", d.damaged); err != nil {
			return fault.Wrap(fault.Invalid, op, err)
		}
	} else if d.info.V == DataVersion {
		return nil
	}
	return d.write(op, file, d.info)
}

// write records info in node.json.
func (d *dataDir) write(op, file string, info dataInfo) error {
	d.info = info
	d.info.V, d.info.MadeAt = DataVersion, cmp.Or(info.MadeAt, time.Now().UnixMilli())
	body, err := json.MarshalIndent(d.info, "", "  ")
	if err != nil {
		return fault.Wrap(fault.Internal, op, err)
	}
	if err := safefile.Replace(file, append(body, '\n')); err != nil {
		return fault.Wrap(fault.Invalid, op, err)
	}
	return nil
}

func (d *dataDir) close() { _ = d.lock.Unlock() }
