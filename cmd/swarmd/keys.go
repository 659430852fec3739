package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"

	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/private"
	"github.com/starling-swarm/starling/internal/text/plain"
)

// exportKeyFile is the key that backup save prefers, in the node's directory.
const exportKeyFile = "export.key"

// namedKey returns the key file that the operator has named, or "".
func (v *orderVerb) namedKey() string { return cmp.Or(v.adminKey, v.a.getenv("SWARMD_ADMIN_KEY")) }

// keyPlaces returns the paths at which a key is looked for, in order: where swarmd create and init leave theirs.
func (v *orderVerb) keyPlaces() (paths []string) {
	dir := filepath.Dir(v.a.configFile(v.t.file))
	if v.exports {
		paths = append(paths, filepath.Join(dir, exportKeyFile))
	}
	return append(paths, filepath.Join(dir, node.AdminKeyFile), filepath.Join(dir, "..", node.AdminKeyFile))
}

// keyFile returns the key file that is named, or else the first that exists. Its key may have ended.
func (v *orderVerb) keyFile() string {
	paths := v.keyPlaces()
	if at := slices.IndexFunc(paths, exists); at >= 0 {
		return cmp.Or(v.namedKey(), paths[at])
	}
	return cmp.Or(v.namedKey(), paths[len(paths)-1])
}

// key returns the key that signs the verb. Unless the operator has named one, it passes over keys that the cluster
// does not accept.
func (v *orderVerb) key(ctx context.Context) (private.SigningKey, error) {
	if file := v.namedKey(); file != "" {
		return readAdminKey(file)
	}
	v.ended = nil
	for _, file := range v.keyPlaces() {
		key, err := readAdminKey(file)
		if errors.Is(err, fault.NotFound) {
			continue
		}
		if err != nil || v.accepts(ctx, key) {
			return key, err
		}
		v.ended = append(v.ended, file)
	}
	switch {
	case v.nodeKey != "":
		return node.ReadIdentity(v.nodeKey)
	case len(v.ended) > 0:
		return readAdminKey(v.ended[0]) // the node's refusal names the cause
	}
	return private.SigningKey{}, &cli.Error{What: "sign the order", Exit: cli.ExitUsage, Code: "CFG-103",
		Cause: errors.New("the cluster's admin key was not found; it is on the founder's machine, " +
			"where swarmd create or init wrote it"),
		List:  []string{"if no admin key is left, see: swarmd admin recover --help"},
		Needs: []string{"--admin-key", "admin.key"}}
}

func readAdminKey(file string) (private.SigningKey, error) {
	key, err := node.ReadIdentity(file)
	if err != nil {
		return key, cli.Fail("read the admin key", err)
	}
	return key, nil
}

// accepts reports whether key may sign the verb. If the node does not tell, the key gets its chance.
func (v *orderVerb) accepts(ctx context.Context, key private.SigningKey) bool {
	_, keys, err := v.a.adminKeys(ctx, v.t)
	return err != nil || slices.ContainsFunc(keys.Next.Keys, func(k directory.AdminKey) bool {
		return k.Key == key.Public() && (v.exports || !k.ExportOnly)
	})
}

// warnOfEndedExportKey tells the operator if the last call of key has passed over the export-only key, and reports
// whether it has.
func (v *orderVerb) warnOfEndedExportKey(w io.Writer) bool {
	if len(v.ended) == 0 || filepath.Base(v.ended[0]) != exportKeyFile {
		return false
	}
	fmt.Fprintf(w, "warning: the key in %s has ended, so a backup needs an admin key, and then contains it. Delete the file, "+
		"and run: %s\n", plain.Line(v.ended[0]), v.commandLine("admin add nightly --export-only --out "+plain.Arg(v.ended[0])))
	return true
}
