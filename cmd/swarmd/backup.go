package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"

	"filippo.io/age"
	"github.com/dustin/go-humanize"
	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/node/backup"
	"github.com/starling-swarm/starling/internal/text/plain"
	"github.com/starling-swarm/starling/internal/unixms"
)

func (a *app) backupCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "backup", Short: "Back up and restore the whole cluster",
		Long: `A backup is one file, encrypted with age. It holds all mailboxes, the users, this node's key
and the admin key that saved it, unless that is export-only. It restores the cluster on one
machine after all nodes are lost. FILE may be - for stdout or stdin.`}
	cmd.AddCommand(a.backupSave(), a.backupSchedule(),
		a.backupRead("verify", "Check that a backup is complete and unaltered"),
		a.backupRead("inspect", "Describe a backup without reading all of it"), a.backupRestore())
	return cmd
}

// giveToCaller makes the user who ran sudo the owner of a new file.
func (a *app) giveToCaller(f *os.File) {
	uid, gid, err := parseOwner(a.getenv("SUDO_UID") + ":" + a.getenv("SUDO_GID"))
	if err == nil && os.Geteuid() == 0 {
		_ = f.Chown(uid, gid) // some file systems have no owners, and the backup matters more
	}
}

// ageHeader begins every backup.
const ageHeader = "age-encryption.org/"

// backupReport is the JSON of a backup.
type backupReport struct {
	Cluster     string          `json:"cluster"`
	ClusterID   ident.ClusterID `json:"cluster_id"`
	SavedAt     unixms.Time     `json:"saved_at"`
	Node        string          `json:"node"`
	PeerAddr    string          `json:"peer_addr"`
	Nodes       int             `json:"nodes"`
	Users       int             `json:"users"`
	Swarms      []backup.Swarm  `json:"swarms"`
	Bytes       int64           `json:"bytes"`
	Verified    bool            `json:"verified"`
	HasAdminKey bool            `json:"has_admin_key"`
	rotation
}

// rotation is the part of a backupReport that only save --dir has.
type rotation struct {
	File    string   `json:"file,omitzero"`
	Deleted []string `json:"deleted,omitzero"`
}

// describeBackup prints what a backup holds. state may be empty.
func (a *app) describeBackup(w io.Writer, verb string, h *backup.Header, state string, rotated rotation) error {
	id, err := h.Open()
	if err != nil {
		return backupError(err)
	}
	nodes, users := 0, id.Roster.Admitted()
	for _, n := range id.Directory.Nodes {
		if n.State != directory.Removed {
			nodes++
		}
	}
	if a.json {
		return cli.WriteJSON(w, "backup."+verb, backupReport{Cluster: h.Cluster.Name, ClusterID: h.Cluster.ID,
			SavedAt: h.SavedAt, Node: h.NodeName, PeerAddr: h.PeerAddr, Nodes: nodes, Users: users, Swarms: h.Swarms,
			Bytes: h.Size(), Verified: state != "", HasAdminKey: h.HasAdminKey(), rotation: rotated})
	}
	_, err = fmt.Fprintf(w, "cluster   %s (%s)\nsaved at  %s, on %s at %s\ncontents  %s in %s; %s, %s\n",
		plain.Line(h.Cluster.Name), h.Cluster.ID.String()[:8], date(h.SavedAt), plain.Line(h.NodeName),
		plain.Line(h.PeerAddr), humanize.IBytes(uint64(h.Size())), count(len(h.Swarms), "swarm"),
		count(users, "user"),
		count(nodes, "node"))
	if err == nil && !h.HasAdminKey() {
		_, err = fmt.Fprintln(w, "needs     an admin key to restore")
	}
	if err == nil && state != "" {
		_, err = fmt.Fprintln(w, state)
	}
	return err
}

func (a *app) backupRead(verb, short string) *cobra.Command {
	var keys backupKeys
	c := &cobra.Command{
		Use: verb + " FILE", Short: short, Args: cobra.ExactArgs(1),
		Example: "  swarmd backup " + verb + " club.backup --identity backup.key",
		RunE: func(cmd *cobra.Command, args []string) error {
			in := cmd.InOrStdin()
			if args[0] != "-" {
				f, err := os.Open(args[0])
				if err != nil {
					return cli.Fail("open backup", err)
				}
				defer f.Close()
				in = f
			}
			ids, err := keys.identities(a, args[0])
			if err != nil {
				return err
			}
			h, states, err := openBackup(in, ids)
			state := ""
			if err == nil && verb == "verify" {
				state, err = "complete and unaltered", verifyBackup(cmd, h, states)
			}
			if err != nil {
				return backupError(err)
			}
			return a.describeBackup(cmd.OutOrStdout(), verb, h, state, rotation{})
		},
	}
	keys.readFlags(c)
	return c
}

func openBackup(in io.Reader, ids []age.Identity) (*backup.Header, io.Reader, error) {
	r, err := age.Decrypt(bufio.NewReaderSize(in, 1<<20), ids...)
	if _, wrong := errors.AsType[*age.NoIdentityMatchError](err); wrong {
		return nil, nil, fault.New(fault.Corrupt, "",
			"this key or passphrase does not open it, or it is altered")
	} else if err != nil {
		return nil, nil, fault.New(fault.Corrupt, "", "it is not a backup, or its beginning is damaged")
	}
	h, err := backup.ReadHeader(r)
	if err == nil {
		_, err = h.Open()
	}
	return h, r, err
}

func verifyBackup(cmd *cobra.Command, h *backup.Header, states io.Reader) error {
	p := newMeter(cmd, "verifying")
	defer p.stop()
	return h.ReadSwarms(p.reader(states, h.Size()), backup.Discard)
}

// backupError describes a backup that cannot be used. That is bad input, and no fault of this program.
func backupError(err error) error {
	if !errors.Is(err, fault.Corrupt) || errors.Is(err, context.Canceled) ||
		errors.Is(err, fault.ErrVersion) {
		return cli.Fail("", err)
	}
	return &cli.Error{What: "read backup", Cause: err, Code: "STO-110", Exit: cli.ExitFailed,
		List: []string{"nothing was changed; check the key, copy the file again, or use an earlier backup"}}
}
