package supervisor

import (
	"io/fs"
	"os"
	"path/filepath"

	"github.com/starling-swarm/starling/internal/safefile"
	"github.com/starling-swarm/starling/internal/unixms"
)

// acceptedFile is empty. Its time is that of the last MarkAccepted.
const acceptedFile = "copy-accepted"

// MarkAccepted records for LastLoss that a swarm continues from this node's copy, which may lack writes.
func (sv *Supervisor) MarkAccepted() {
	if err := safefile.Replace(filepath.Join(sv.cfg.Dir, acceptedFile), nil); err != nil {
		sv.cfg.Logger.Warn("cannot record the accepted copy: rename the last backup to keep it", "err", err)
	}
}

// LastLoss returns the time of the last accepted copy, or of a newer report of lost data that is not dismissed, or 0.
func (sv *Supervisor) LastLoss() (last unixms.Time) {
	dir := os.DirFS(sv.cfg.Dir)
	for _, pattern := range []string{acceptedFile, "swarms/*/" + lossFile, "swarms/*/" + reportFile, "directory*/" + reportFile} {
		names, _ := fs.Glob(dir, pattern) // fails only for a malformed pattern
		for _, name := range names {
			if info, err := fs.Stat(dir, name); err == nil {
				last = max(last, unixms.Of(info.ModTime()))
			}
		}
	}
	return last
}
