package main

import (
	"cmp"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/node/backup"
	"github.com/starling-swarm/starling/internal/private"
)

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
	if !id.Admins.Operates(key.Public()) && (!h.HasAdminKey() || wasListed(h.Cluster, id.Signed, key.Public())) {
		refusal.Cause = fmt.Errorf("%s was no admin key when the backup was saved", file)
		return node.Restorer{}, refusal
	}
	return node.Restorer{Admin: key}, nil
}

// wasListed reports whether a key is or was one of the cluster's. Any other may have been added after the backup.
func wasListed(file *directory.ClusterFile, signed *directory.Signed, key directory.HexKey) bool {
	for n := range len(signed.Charters) + 1 {
		if slices.ContainsFunc(file.Admins(signed.Charters[:n]).Keys, func(k directory.AdminKey) bool { return k.Key == key }) {
			return true
		}
	}
	return false
}

// warnOfRestoringKey names the key on which the devices' trust depends. A backup cannot know whether it has ended.
func warnOfRestoringKey(w io.Writer, h *backup.Header, by node.Restorer) {
	id, err := h.Open()
	if err != nil || by.NewLink {
		return
	}
	at := slices.IndexFunc(id.Admins.Keys, func(k directory.AdminKey) bool { return k.Key == by.Admin.Public() })
	if at < 0 {
		fmt.Fprintln(w, "The backup does not list your admin key, which was added. Devices accept the cluster if the key was valid when it was lost.")
		return
	}
	fmt.Fprintf(w, "Restored with admin key %q. If that was revoked or replaced after the backup, devices refuse the cluster:\n"+
		"restore with --admin-key and a current key instead, or run \"swarmd signer renew --admin-key FILE\".\n", id.Admins.Keys[at].Name)
}
