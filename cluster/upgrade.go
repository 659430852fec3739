package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"

	"github.com/starling-swarm/starling/cluster/internal/consensus"
	"github.com/starling-swarm/starling/cluster/internal/dirview"
	"github.com/starling-swarm/starling/cluster/internal/mailstore"
	"github.com/starling-swarm/starling/cluster/internal/supervisor"
	"github.com/starling-swarm/starling/internal/fault"
)

// Upgrade prepares the data directory of cfg for New, and must run while nothing else uses it. It refuses
// files of a newer release, and converts those of the first layout. commit is called before the first
// change to an existing file, also if there is nothing to convert: it must keep earlier releases out.
//
// Errors: Invalid (fault.ErrNewer; fault.ErrVersion if this node and one that still runs are outdated), Corrupt, and those of
// the disk.
func Upgrade(ctx context.Context, cfg Config, commit func() error) error {
	if err := checkFormats(cfg.Dir); err != nil {
		return err
	}
	if err := checkUpgradeOrder(ctx, cfg); err != nil {
		return err
	}
	if !isLayout1(cfg.Dir) && !supervisor.Exists(filepath.Join(cfg.Dir, keptDir)) {
		return commit()
	}
	cfg, err := cfg.withDefaults()
	if err != nil {
		return err
	}
	u := &upgrade{cfg: cfg}
	return u.run(commit)
}

// checkFormats refuses a data directory with a file of a newer release. It changes nothing.
func checkFormats(dir string) error {
	for _, raft := range supervisor.RaftDirs(dir) {
		err := cmp.Or(consensus.CheckFormat(raft), mailstore.CheckFormat(supervisor.MailDirOf(raft)))
		if err != nil {
			return fmt.Errorf("%s: %w", raft, err)
		}
	}
	if _, err := dirview.Read(filepath.Join(dir, viewFile)); errors.Is(err, fault.ErrNewer) {
		return err
	}
	_, err := supervisor.OpenMeta(dir)
	return err
}
