package supervisor

import (
	"io/fs"
	"os"

	"github.com/starling-swarm/starling/internal/unixms"
)

// LastLoss returns when the newest report of lost data was written, or 0 if the operator has dismissed all.
func (sv *Supervisor) LastLoss() (last unixms.Time) {
	dir := os.DirFS(sv.cfg.Dir)
	for _, pattern := range []string{"swarms/*/" + lossFile, "swarms/*/" + reportFile, "directory*/" + reportFile} {
		names, _ := fs.Glob(dir, pattern) // fails only for a malformed pattern
		for _, name := range names {
			if info, err := fs.Stat(dir, name); err == nil {
				last = max(last, unixms.Of(info.ModTime()))
			}
		}
	}
	return last
}
