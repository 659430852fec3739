package supervisor

import (
	"context"
	"encoding/json"
	"errors"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/starling-swarm/starling/cluster/internal/consensus"
	"github.com/starling-swarm/starling/cluster/internal/mailstore"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/retry"
	"github.com/starling-swarm/starling/internal/safefile"
)

const (
	CheckInterval = 7 * 24 * time.Hour // how often each part is read
	checkPause    = time.Hour          // the longest wait before checking whether a part is due
	checkRate     = 32 << 20           // bytes per second; low, so that requests have priority
	// ChecksFile records when each part was last read.
	ChecksFile = "checks.json"
)

// Part is a piece of stored data that can be verified against its checksums.
type Part struct {
	Name  string
	Check func(read func(bytes int) error) error
}

// PartsOf returns the parts in the data directory of a stopped node.
func PartsOf(dir string) ([]Part, error) {
	var out []Part
	for _, raft := range RaftDirs(dir) {
		name, err := filepath.Rel(dir, raft)
		if err != nil {
			return nil, err
		}
		if mail := MailDirOf(raft); filepath.Base(raft) == "raft" {
			out = append(out,
				Part{filepath.Join(filepath.Dir(name), "mail"), func(read func(int) error) error {
					return mailstore.CheckFile(mail, read)
				}})
		}
		out = append(out,
			Part{filepath.Join(name, "log"), func(read func(int) error) error {
				return consensus.CheckLog(raft, read)
			}},
			Part{filepath.Join(name, "snapshots"), func(read func(int) error) error {
				return consensus.CheckSnapshots(raft, read)
			}})
	}
	slices.SortFunc(out, func(a, b Part) int { return strings.Compare(a.Name, b.Name) })
	return out, nil
}

// Scrub verifies all parts once a week, at a low rate. It resumes after a restart.
func (sv *Supervisor) Scrub(ctx context.Context, parts func() []Part) error {
	path := filepath.Join(sv.cfg.Dir, ChecksFile)
	last := make(map[string]time.Time) // by part
	if b, err := os.ReadFile(path); err == nil && json.Unmarshal(b, &last) != nil {
		last = make(map[string]time.Time) // losing the file only changes the schedule
	}
	for ctx.Err() == nil {
		changed := sv.cfg.Changed.Watch() // for example, a replica has opened
		for _, p := range parts() {
			now := sv.cfg.Clock.Now()
			at, known := last[p.Name]
			switch {
			case !known || at.After(now): // new, or dated by a clock that was ahead: spread the parts out
				last[p.Name] = now.Add(-rand.N(CheckInterval))
			case now.Sub(at) < CheckInterval || !sv.scrubPart(ctx, p):
				continue
			default:
				last[p.Name] = now
			}
			if b, err := json.Marshal(last); err != nil || safefile.Replace(path, b) != nil {
				sv.cfg.Logger.Warn("cannot record when the disk was checked", "file", path)
			}
		}
		retry.Wait(ctx, changed, checkPause)
	}
	return nil
}

// scrubPart verifies a part and reports whether it did. A busy part is retried an hour later.
func (sv *Supervisor) scrubPart(ctx context.Context, p Part) bool {
	err := p.Check(slowly(ctx))
	if ctx.Err() != nil || errors.Is(err, fault.Unavailable) {
		return false
	}
	if err != nil {
		sv.cfg.Logger.Error("damage on disk", "part", p.Name, "err", err)
	}
	return true
}

// slowly returns a function that limits the rate of a check.
func slowly(ctx context.Context) func(bytes int) error {
	const portion = checkRate / 10
	unpaid := 0
	return func(bytes int) error {
		if unpaid += bytes; unpaid > portion {
			retry.Wait(ctx, nil, time.Second*time.Duration(unpaid)/checkRate)
			unpaid = 0
		}
		return ctx.Err()
	}
}
