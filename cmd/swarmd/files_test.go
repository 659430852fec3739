package main

import (
	"path/filepath"
	"testing"

	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

func TestFilesExpireChecksItsFlagsAndKey(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	o := newOperator(t)
	o.refuses(cli.ExitUsage, "give either", "files", "expire", "--yes")
	o.refuses(cli.ExitUsage, "give either", "files", "expire", "--older-than=1d", "--newer-than=2d")
	o.refuses(cli.ExitUsage, "negative", "files", "expire", "--older-than=-1h")
	o.refuses(cli.ExitUsage, "soon", "files", "expire", "--newer-than=soon")
	export := filepath.Join(o.home, exportKeyFile)
	o.wants("added key", "admin", "add", "nightly", "--export-only", "--out", export)
	o.refuses(cli.ExitDenied, "export-only", "files", "expire", "--older-than=1d", "--admin-key", export)
	o.wants("Found no files", "files", "expire", "--newer-than=30000d")
	o.wants(`"skipped":[]`, "files", "expire", "--older-than=1d", "--json")
}
