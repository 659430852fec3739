package bench

import (
	"log/slog"
	"path/filepath"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/directory"
)

// hops is how many relays every message goes through.
const hops = 3

// Run is the environment of the benchmarks. Set all fields before the first call. Its methods return the
// clients' errors and ctx's.
type Run struct {
	Cluster *directory.ClusterFile
	Where   string // describes the cluster in the results
	Dir     string // for the stores of clients; the caller removes it
	Logger  *slog.Logger
	Waiting func(what string) (stop func()) // shows progress
}

// config is the configuration of a client whose store is called name.
func (r *Run) config(name string) client.Config {
	return client.Config{Dir: filepath.Join(r.Dir, name), Cluster: r.Cluster, Label: "bench",
		Logger: r.Logger}
}
