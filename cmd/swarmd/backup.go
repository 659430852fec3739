package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"path/filepath"
	"slices"

	"filippo.io/age"
	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/cluster"
	"github.com/starling-swarm/starling/internal/backup"
	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/plain"
	"github.com/starling-swarm/starling/internal/safefile"
)

func (a *app) backupCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "backup", Short: "Back up and restore the whole cluster",
		Long: `A backup is one file, encrypted with age. It holds all mailboxes, the users, the admin key
and this node's key, and restores the cluster on one machine after all nodes are lost. FILE
may be - for stdout or stdin.`}
	cmd.AddCommand(a.backupSave(), a.backupRead("verify", "Check that a backup is complete and unaltered"),
		a.backupRead("inspect", "Describe a backup without reading all of it"), a.backupRestore())
	return cmd
}

func (a *app) backupSave() *cobra.Command {
	v := &orderVerb{a: a}
	var keys backupKeys
	c := &cobra.Command{
		Use: "save FILE", Short: "Save a backup while the cluster runs", Args: cobra.ExactArgs(1),
		Long: `Saves everything that the cluster acknowledged before the command began. Of a swarm that
has lost its majority it saves the best remaining copy, and warns that it may be behind.

Without --recipient or --passphrase-file, the backup is encrypted to backup.pub beside the
admin key. The first backup creates that file and its private key, backup.key. Move
backup.key to another machine: saving does not need it.`,
		Example: `  swarmd backup save club.backup
  swarmd backup save - --recipient age1... > club.backup`,
		RunE: func(cmd *cobra.Command, args []string) error { return v.saveBackup(cmd, &keys, args[0]) },
	}
	v.keyFlags(c)
	c.Flags().StringArrayVar(&keys.recipients, "recipient", nil,
		"encrypt to this age public `KEY`; repeatable")
	keys.passphraseFlag(c)
	c.Flags().BoolVar(&keys.renew, "new-key", false, "create a new "+backupKeyFile+", if the old one is lost")
	c.MarkFlagsMutuallyExclusive("recipient", "passphrase-file", "new-key")
	return c
}

func (v *orderVerb) saveBackup(cmd *cobra.Command, keys *backupKeys, path string) error {
	admin, err := v.a.admin(v.t)
	if err != nil {
		return err
	}
	key, err := v.key()
	if err != nil {
		return err
	}
	stdout, report := cli.NewOutput(cmd.OutOrStdout()), cmd.OutOrStdout()
	if path == "-" {
		report = cmd.ErrOrStderr()
		if stdout.Screen() != nil {
			return cli.Usage("a backup is not text: redirect stdout, or name a file")
		}
	} else if err := checkReplaceable(path); err != nil {
		return cli.Fail("save backup", err)
	}
	to, err := keys.chosenRecipients()
	byDefault := err == nil && len(to) == 0
	if byDefault {
		pair := backupKeyPair{dir: filepath.Dir(v.keyFile()), notes: cmd.ErrOrStderr()}
		to, err = pair.recipients(keys.renew, func() (string, error) { return signOfAKey(cmd.Context(), admin, path) })
	}
	if err != nil {
		return err
	}
	var h *backup.Header
	var behind []string
	write := func(w io.Writer) error {
		p := newMeter(cmd, "saving")
		defer p.stop()
		b, err := admin.Backup(cmd.Context(), key)
		if err != nil {
			return err
		}
		defer b.States.Close()
		h, behind = b.Header, b.Behind
		return encryptBackup(w, to, h, p.reader(b.States, h.Size()))
	}
	if path == "-" {
		err = write(stdout.Binary())
	} else {
		err = safefile.ReplaceWith(path, 0o600, func(f *os.File) error {
			v.a.giveToCaller(f)
			return write(f)
		})
	}
	switch {
	case cmd.Context().Err() != nil:
		return cli.Fail("save backup", cmd.Context().Err())
	case errors.Is(err, fault.Corrupt):
		return &cli.Error{What: "save backup: the node did not send all of it", Cause: err, Code: "NET-100",
			Exit: cli.ExitNetwork, Try: []string{v.commandLine("status")}}
	case err != nil:
		return cli.Fail("save backup", err)
	}
	for _, id := range behind {
		fmt.Fprintf(cmd.ErrOrStderr(), "warning: swarm %s has no majority; its copy in this backup may be behind\n",
			plain.Line(id))
	}
	if err := admin.RecordBackup(cmd.Context(), cluster.BackupRecord{SavedAt: h.SavedAt, HasKey: byDefault}); err != nil {
		fmt.Fprintf(cmd.ErrOrStderr(), "warning: the backup is complete, but the status will not show it: %s\n",
			plain.Line(err.Error()))
	}
	return v.a.describeBackup(report, "save", h, "saved")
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

// checkReplaceable lets a backup replace only an earlier one.
func checkReplaceable(path string) error {
	info, err := os.Stat(path)
	if err != nil {
		_, err := os.Stat(filepath.Dir(path))
		return err
	}
	if !info.Mode().IsRegular() {
		return fault.New(fault.Exists, "", "%s is not a regular file: name a file, or - for stdout", path)
	}
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	if start, _ := io.ReadAll(io.LimitReader(f, int64(len(ageHeader)))); len(start) > 0 &&
		string(start) != ageHeader {
		return fault.New(fault.Exists, "", "%s exists and is not a backup: name another file", path)
	}
	return nil
}

func encryptBackup(w io.Writer, to []age.Recipient, h *backup.Header, states io.Reader) error {
	buffered := bufio.NewWriterSize(w, 1<<20)
	sealed, err := age.Encrypt(buffered, to...)
	if err != nil {
		return err
	}
	if err := h.Write(sealed); err != nil {
		return err
	}
	// After an error the stream stays without its last chunk, so that nobody takes it for complete.
	if err := h.ReadSwarms(states, func(_ backup.Swarm, state io.Reader) error {
		_, err := io.Copy(sealed, state)
		return err
	}); err != nil {
		return err
	}
	if err := sealed.Close(); err != nil {
		return err
	}
	return buffered.Flush()
}

// describeBackup prints what a backup holds. state may be empty.
func (a *app) describeBackup(w io.Writer, verb string, h *backup.Header, state string) error {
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
		return cli.WriteJSON(w, "backup."+verb, map[string]any{"cluster": h.Cluster.Name,
			"cluster_id": h.Cluster.ID, "saved_at": h.SavedAt, "node": h.NodeName, "peer_addr": h.PeerAddr,
			"nodes": nodes, "users": users, "swarms": h.Swarms, "bytes": h.Size(), "verified": state != ""})
	}
	_, err = fmt.Fprintf(w, "cluster   %s (%s)\nsaved at  %s, on %s at %s\ncontents  %s in %s; %s, %s\n",
		plain.Line(h.Cluster.Name), h.Cluster.ID.String()[:8], date(h.SavedAt), plain.Line(h.NodeName),
		plain.Line(h.PeerAddr), node.Bytes(uint64(h.Size())), count(len(h.Swarms), "swarm"),
		count(users, "user"),
		count(nodes, "node"))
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
			return a.describeBackup(cmd.OutOrStdout(), verb, h, state)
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

func (a *app) backupRestore() *cobra.Command {
	var keys backupKeys
	site := siteFlags{Site: new(node.Site)}
	c := &cobra.Command{
		Use: "restore FILE", Short: "Restore the cluster on this machine", Args: cobra.ExactArgs(1),
		Long: `Verifies the backup, and then writes a node that continues the cluster alone, with the same
identity, accounts and users. Use it only when all nodes are lost or stopped for good. Other
machines join again as new nodes.

At the host and port of the node that made the backup, clients reconnect by themselves.
Elsewhere they need the new link once.`,
		Example: `  swarmd backup restore club.backup --identity backup.key
  swarmd backup restore club.backup --identity backup.key --host c.example.net`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := site.complete(); err != nil {
				return err
			}
			ids, err := keys.identities(a, args[0])
			if err != nil {
				return err
			}
			f, release, err := rereadable(cmd, args[0])
			if err != nil {
				return cli.Fail("open backup", err)
			}
			defer release()
			return a.restore(cmd, &site, &keys, f, ids)
		},
	}
	site.add(c, " (default: as in the backup)")
	keys.readFlags(c)
	return c
}

// rereadable opens a backup so that it can be read twice. A pipe is copied to a temporary file, still
// encrypted.
func rereadable(cmd *cobra.Command, path string) (f *os.File, release func(), err error) {
	in := cmd.InOrStdin()
	if path != "-" {
		if f, err = os.Open(path); err != nil {
			return nil, nil, err
		}
		if info, err := f.Stat(); err == nil && info.Mode().IsRegular() {
			return f, func() { _ = f.Close() }, nil
		}
		defer f.Close()
		in = f
	}
	temp, err := os.CreateTemp("", "swarmd-backup-")
	if err != nil {
		return nil, nil, err
	}
	release = func() { _, _ = temp.Close(), os.Remove(temp.Name()) }
	p := newMeter(cmd, "receiving")
	defer p.stop()
	if _, err := io.Copy(temp, p.reader(in, 0)); err != nil {
		release()
		return nil, nil, err
	}
	return temp, release, nil
}

func (a *app) restore(cmd *cobra.Command, site *siteFlags, keys *backupKeys, f *os.File,
	ids []age.Identity) error {
	open := func() (*backup.Header, io.Reader, error) {
		return openBackup(io.NewSectionReader(f, 0, math.MaxInt64), ids)
	}
	h, states, err := open()
	if err == nil {
		err = verifyBackup(cmd, h, states)
	}
	if err == nil {
		h, states, err = open()
	}
	if err != nil {
		return backupError(err)
	}
	p := newMeter(cmd, "restoring")
	made, err := node.Restore(cmd.Context(), *site.Site, h, p.reader(states, h.Size()))
	p.stop()
	if errors.Is(err, fault.Corrupt) {
		return backupError(err)
	} else if err != nil {
		return site.explain(err)
	}
	if err := errors.Join(keys.keep(site.Out, ids), site.handOver()); err != nil {
		return err
	}
	link, moved := made.Cluster.Link().String(), !slices.Equal(made.Config.Advertise.Client, h.ClientAddrs)
	warnAboutRestoredWeb(cmd.ErrOrStderr(), made)
	if a.json {
		return cli.WriteJSON(cmd.OutOrStdout(), "backup.restore", map[string]any{"cluster": h.Cluster.Name,
			"cluster_id": h.Cluster.ID, "saved_at": h.SavedAt, "config": made.File, "link": link,
			"moved": moved})
	}
	out := cmd.OutOrStdout()
	fmt.Fprintf(out, "Restored cluster %q as of %s to %s.\n", h.Cluster.Name, date(h.SavedAt), site.Out)
	if web := made.Config.Web; web.Enabled() {
		fmt.Fprintf(out, "Phones reconnect once %s leads to this machine.\n", web.URL())
	}
	if moved {
		fmt.Fprintf(out, "Its address has changed, so each device must run this once:\n\n"+
			"  sessionctl sync pull --cluster %s\n\n", link)
	}
	fmt.Fprintf(cmd.ErrOrStderr(), "Repeat any invitations and revocations since then.\nnext: %s\n",
		site.nextCommand())
	return nil
}
