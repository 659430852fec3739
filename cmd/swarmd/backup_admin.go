package main

import (
	"cmp"
	"crypto/rand"
	"errors"
	"fmt"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/node/backup"
	"github.com/starling-swarm/starling/internal/private"
)

// exportKeyFile is the key that backup save prefers, in the node's directory.
const exportKeyFile = "export.key"

// preferExportKey selects the node's export-only key, unless another is named.
func (v *orderVerb) preferExportKey() {
	path := filepath.Join(filepath.Dir(v.a.configFile(v.t.file)), exportKeyFile)
	if v.adminKey+v.a.getenv("SWARMD_ADMIN_KEY") == "" && exists(path) {
		v.adminKey = path
	}
}

// restoreAdmin holds the flags that choose the admin key of a restored cluster.
type restoreAdmin struct {
	file    string
	newLink bool
}

func (r *restoreAdmin) flags(c *cobra.Command) {
	c.Flags().StringVar(&r.file, "admin-key", "", "admin key `FILE` to restore with (default: the key in the backup, "+
		"then admin.key beside it)")
	c.Flags().BoolVar(&r.newLink, "new-link", false, "restore with a new admin key, under a link that every user must accept")
	c.MarkFlagsMutuallyExclusive("admin-key", "new-link")
}

// choose returns the key for the backup at path.
func (r *restoreAdmin) choose(h *backup.Header, path string) (node.Restorer, error) {
	if r.newLink {
		seed, err := private.Draw(rand.Reader)
		return node.Restorer{Admin: seed.Signing(), NewLink: true}, err
	}
	id, err := h.Open()
	if err != nil {
		return node.Restorer{}, backupError(err)
	}
	if r.file == "" && h.HasAdminKey() {
		return node.Restorer{Admin: id.Admin}, nil
	}
	file := cmp.Or(r.file, filepath.Join(filepath.Dir(path), node.AdminKeyFile))
	refusal := &cli.Error{What: "restore cluster", Code: "CFG-103", Exit: cli.ExitUsage,
		List: []string{"give --admin-key FILE, or --new-link if all admin keys are lost"}}
	if r.file == "" && !exists(file) {
		refusal.Cause = errors.New("the backup was saved with an export-only key, and holds no admin key")
		return node.Restorer{}, refusal
	}
	key, err := node.ReadIdentity(file)
	if err != nil {
		return node.Restorer{}, cli.Fail("read the admin key", err)
	}
	if !id.Admins.Operates(key.Public()) {
		refusal.Cause = fmt.Errorf("%s was no admin key when the backup was saved", file)
		return node.Restorer{}, refusal
	}
	return node.Restorer{Admin: key}, nil
}
