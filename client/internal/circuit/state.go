package circuit

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/safefile"
	"github.com/starling-swarm/starling/onionrouter/paths"
)

const (
	stateName    = "network"
	stateVersion = 1
)

// savedState is the content of the state file.
type savedState struct {
	V       int             `json:"v"`
	Cluster ident.ClusterID `json:"cluster"`
	// the newest directory seen: nothing older is accepted
	Version    uint64         `json:"version"`
	Directory  []byte         `json:"directory"`            // that directory, signed
	Sample     paths.Sample   `json:"sample"`               // guards and middles
	Passed     []savedPenalty `json:"passed,omitempty"`     // guards that failed recently
	Registered bool           `json:"registered,omitempty"` // see Identity.Lasting
	// the cluster file's, when Version was seen
	Successor *directory.HexKey `json:"successor,omitempty"`
	Spare     bool              `json:"spare,omitempty"` // see Identity.Spare

	Excused map[ident.NodeID]time.Duration `json:"excused,omitempty"` // see busyState
}

// under reports whether Version and Directory were seen under the root key of file.
func (k *savedState) under(file *directory.ClusterFile) bool {
	if k.Successor == nil {
		return file.Successor == nil
	}
	return *k.Successor == file.RootKey()
}

// trust forgets what was seen under another root key than that of file.
func (k *savedState) trust(file *directory.ClusterFile) {
	if !k.under(file) {
		k.Successor, k.Version, k.Directory = file.Successor, 0, nil
	}
}

// stateFile is a profile's persistent network state.
type stateFile struct {
	path string // "": the state stays in memory

	mu sync.Mutex
	k  savedState
}

func openState(dir string, cluster ident.ClusterID) (*stateFile, error) {
	const op = "load network state"
	s := &stateFile{k: savedState{V: stateVersion, Cluster: cluster}}
	if dir == "" {
		return s, nil
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, fault.Wrap(fault.Internal, op, err)
	}
	s.path = filepath.Join(dir, stateName)
	b, err := os.ReadFile(s.path)
	if errors.Is(err, fs.ErrNotExist) {
		return s, nil
	}
	if err != nil {
		return nil, fault.Wrap(fault.Internal, op, err)
	}
	k, ok := decodeState(b)
	if !ok {
		return s, nil // damaged: start from an empty state
	}
	if k.Cluster != cluster {
		return nil, fault.New(fault.Denied, op, "directory is of cluster %s, want %s", k.Cluster, cluster)
	}
	s.k = k
	return s, nil
}

// sumSize is the number of SHA-256 hex digits that follow the JSON text and a newline. Older files have
// neither.
const sumSize = 16

func (k *savedState) encode() ([]byte, error) {
	b, err := json.Marshal(k)
	return fmt.Appendf(b, "\n%s", sumOf(b)), err
}

func sumOf(b []byte) string {
	sum := sha256.Sum256(b)
	return hex.EncodeToString(sum[:])[:sumSize]
}

// decodeState reads a state file. ok is false for one that is damaged, or of another version.
func decodeState(b []byte) (k savedState, ok bool) {
	text, sum, summed := bytes.Cut(b, []byte("\n"))
	if summed && sumOf(text) != string(sum) {
		return k, false
	}
	d := json.NewDecoder(bytes.NewReader(text))
	d.DisallowUnknownFields()
	return k, d.Decode(&k) == nil && k.V == stateVersion && !d.More()
}

// signed returns the newest directory seen; nil before the first.
func (s *stateFile) signed() *directory.Signed {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.k.Directory) == 0 {
		return nil
	}
	d, err := directory.DecodeSigned(s.k.Directory)
	if err != nil {
		return &directory.Signed{} // fails its verification
	}
	return d
}

// seen returns the newest version seen under the root key of file.
func (s *stateFile) seen(file *directory.ClusterFile) uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.k.under(file) {
		return 0
	}
	return s.k.Version
}

// registered returns savedState.Registered.
func (s *stateFile) registered() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.k.Registered
}

// middles returns the middles to prefer.
func (s *stateFile) middles() []ident.NodeID {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.k.Sample.Pinned()
}

// update applies change and, if that returns true, writes the state to disk before returning.
func (s *stateFile) update(change func(*savedState) bool) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	changed := change(&s.k)
	if !changed || s.path == "" {
		return nil
	}
	b, err := s.k.encode()
	if err == nil {
		err = safefile.Replace(s.path, b)
	}
	if safefile.IsDiskFull(err) {
		return nil // the client must keep running; the next change writes this one too
	}
	if err != nil {
		return fault.Wrap(fault.Internal, "keep network state", err)
	}
	return nil
}
