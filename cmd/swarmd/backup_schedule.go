package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/cluster"
	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/text/plain"
)

// scheduling is one run of backup schedule.
type scheduling struct {
	*orderVerb
	dir     backupDir
	yes     bool
	newKey  bool
	newDisk bool
	admin   *node.Admin
	config  string // absolute
}

func (a *app) backupSchedule() *cobra.Command {
	s := &scheduling{orderVerb: &orderVerb{a: a}}
	var off bool
	c := &cobra.Command{
		Use: "schedule DIR | --off", Short: "Save a backup every day", Args: cobra.MaximumNArgs(1),
		Long: `Sets up a daily "swarmd backup save --dir DIR" with a key that can only save backups. If
systemd runs the node, it starts the package's timer. Otherwise it prints a line for cron.

Restoring such a backup takes backup.key and an admin key, so the command asks you to
confirm that both are on another machine.

"swarmd status" reports a backup that has failed, had a warning or not run, and a private
cluster that has had none for a week. --off ends both the schedule and these reports.`,
		Example: `  sudo swarmd backup schedule /mnt/usb/backups
  sudo swarmd backup schedule --off`,
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			if len(args) == 1 {
				s.dir.path = args[0]
			}
			if off == (s.dir.path != "") {
				return cli.Usage("give either DIR or --off")
			}
			if s.admin, err = a.admin(s.t); err != nil {
				return err
			}
			if a.configFile(s.t.file) == "" {
				return cli.Usage("give --config: the job's keys are in the node's directory")
			}
			if s.config, err = filepath.Abs(a.configFile(s.t.file)); err != nil {
				return err
			}
			if off {
				return s.turnOff(cmd)
			}
			return s.turnOn(cmd)
		},
	}
	s.keyFlags(c)
	s.dir.keepFlag(c)
	c.Flags().BoolVar(&s.yes, "yes", false, "confirm that backup.key and an admin key are copied elsewhere")
	c.Flags().BoolVar(&s.newKey, "new-key", false, "create a new "+backupKeyFile+", if the old one is lost")
	c.Flags().BoolVar(&s.newDisk, "new-disk", false, "accept the scheduled directory although it is on another disk than before")
	c.Flags().BoolVar(&off, "off", false, "end the daily backups, and the reminders in the status")
	c.MarkFlagsMutuallyExclusive("off", "keep")
	c.MarkFlagsMutuallyExclusive("off", "new-key")
	c.MarkFlagsMutuallyExclusive("off", "new-disk")
	return c
}

func (s *scheduling) exportKey() string { return filepath.Join(filepath.Dir(s.config), exportKeyFile) }

func (s *scheduling) turnOn(cmd *cobra.Command) error {
	const op = "schedule backups"
	ctx := cmd.Context()
	if err := s.dir.complete(); err != nil {
		return err
	}
	asking, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	site, err := s.admin.BackupSite(asking)
	if err != nil {
		return cli.Fail(op, err)
	}
	s.dir.adoptKeep(cmd, site)
	job, err := s.job()
	if err != nil {
		return err
	}
	if err := s.prepareDir(cmd, site); err != nil {
		return cli.Fail(op, err)
	}
	if !exists(s.exportKey()) { // fail before a backup key is made
		if _, err := s.key(ctx); err != nil {
			return err
		}
	}
	if err := s.confirmKeys(cmd); err != nil {
		return err
	}
	if err := s.ensureExportKey(ctx); err != nil {
		return err
	}
	if err := s.dir.mark(); err != nil {
		return cli.Fail(op, err)
	}
	schedule := cluster.BackupSchedule{Dir: s.dir.path, Keep: s.dir.keep, Marked: true}
	if err := s.admin.SetBackupSchedule(ctx, schedule); err != nil {
		return cli.Fail(op, err)
	}
	result := map[string]any{"scheduled": true, "dir": s.dir.path, "keep": s.dir.keep}
	if !hasBackupTimer(s.config) {
		result["cron"] = job.cronLine()
		return s.report(cmd, result, fmt.Sprintf("Add this line with \"crontab -e\", as the user who ran this command:\n\n"+
			"%s\n\nTo save the first backup now:\n\n  %s", job.cronLine(), job.shellLine()))
	}
	if err := job.startTimer(ctx, s.dir.path); err != nil {
		return cli.Fail(op, err)
	}
	result["timer"] = backupTimer
	return s.report(cmd, result, fmt.Sprintf("%s saves a backup to %s every night, and keeps %d.\n"+
		"The first has started; \"swarmd status\" will show it.", backupTimer, s.dir.path, s.dir.keep))
}

// job returns the daily command. It names its key, so that it never falls back to an admin key.
func (s *scheduling) job() (backupJob, error) {
	program, err := cli.LastingPath()
	if err != nil {
		return nil, cli.Fail("find this program", err)
	}
	if hasBackupTimer(s.config) {
		program = packagedProgram
	}
	job := backupJob{program, "backup", "save", "--dir", s.dir.path, "--keep", strconv.Itoa(s.dir.keep),
		"--config", s.config, "--admin-key", s.exportKey()}
	if s.t.socket != "" {
		socket, err := filepath.Abs(s.t.socket)
		if err != nil {
			return nil, err
		}
		job = append(job, "--admin", socket)
	}
	return job, job.check()
}

// prepareDir creates the directory, and checks that it takes files.
func (s *scheduling) prepareDir(cmd *cobra.Command, site node.BackupSite) error {
	if s.newDisk { // otherwise this may be the empty mount point, which must not get the mark
		site.Schedule = cluster.BackupSchedule{}
	}
	if err := s.dir.open(site, cmd.ErrOrStderr()); err != nil {
		return err
	}
	f, err := os.CreateTemp(s.dir.path, ".writable-")
	if err != nil {
		return err
	}
	return errors.Join(f.Close(), os.Remove(f.Name()))
}

// confirmKeys puts backup.pub beside the export-only key, and has the host confirm the copies that a restore needs.
func (s *scheduling) confirmKeys(cmd *cobra.Command) error {
	own := backupKeyPair{dir: filepath.Dir(s.config), notes: cmd.ErrOrStderr()}
	pair := own
	if earlier := (backupKeyPair{dir: filepath.Dir(s.keyFile()), notes: own.notes}); !own.exists() && earlier.exists() {
		pair = earlier
	}
	to, err := pair.recipients(s.newKey, func() (string, error) { return signOfAKey(cmd.Context(), s.admin, s.dir.anyFile()) })
	if err != nil {
		return err
	}
	lines := []string{"These backups are useless without two keys. Continue only if both are copied to another machine:",
		"  the backup key, " + whereIs(pair.private()), "  an admin key, " + whereIs(s.keyFile())}
	unasked := &cli.Error{What: "schedule backups: confirmation is required", Code: "USE-100", Exit: cli.ExitUsage}
	if err := s.a.confirm(cmd, s.yes, lines, unasked); err != nil || exists(own.public()) {
		return err
	}
	var public []string
	for _, r := range to {
		public = append(public, fmt.Sprint(r))
	}
	if err := own.writePublic(public); err != nil {
		return cli.Fail("copy the public backup key", err)
	}
	return nil
}

func whereIs(key string) string {
	if exists(key) {
		return plain.Line(key)
	}
	return plain.Line(filepath.Base(key)) + ", which is no longer on this machine"
}

// ensureExportKey adds an export-only key, unless the node's directory has one that is valid.
func (s *scheduling) ensureExportKey(ctx context.Context) error {
	const op = "add the key for scheduled backups"
	_, listed, err := s.a.adminKeys(ctx, s.t)
	if err != nil {
		return err
	}
	path := s.exportKey()
	if exists(path) {
		key, err := readAdminKey(path)
		if err != nil {
			return err
		}
		at := slices.IndexFunc(listed.Next.Keys, func(k directory.AdminKey) bool { return k.Key == key.Public() })
		if at >= 0 && listed.Next.Keys[at].ExportOnly {
			return nil
		}
		if at >= 0 {
			return cli.Fail(op, fault.New(fault.Exists, "", "%s has all rights: move it away", path))
		}
	}
	return s.amend(ctx, op, func(keys []directory.AdminKey) ([]directory.AdminKey, error) {
		// A key that has ended may be in a thief's hands, so it is not added again.
		if err := os.RemoveAll(path); err != nil {
			return nil, err
		}
		key, err := node.NewIdentity(path)
		if err != nil {
			return nil, err
		}
		added := directory.AdminKey{Key: key.Public(), ExportOnly: true, Name: "daily-backup"}
		if findAdmin(keys, added.Name) >= 0 { // of another node
			added.Name += "-" + added.ID()
		}
		return append(keys, added), nil
	})
}

func (s *scheduling) turnOff(cmd *cobra.Command) error {
	text := "Daily backups and their reminders are off. The saved files and the keys stay."
	if !hasBackupTimer(s.config) {
		text += "\nIf cron runs them, remove the line with \"crontab -e\"."
	} else if err := stopBackupTimer(cmd.Context()); err != nil {
		return cli.Fail("stop the daily backups", err)
	}
	ctx, cancel := context.WithTimeout(cmd.Context(), askTimeout)
	defer cancel()
	if err := s.admin.SetBackupSchedule(ctx, cluster.BackupSchedule{Off: true}); err != nil {
		return cli.Fail("turn off the reminders of backups", err)
	}
	return s.report(cmd, map[string]any{"scheduled": false}, text)
}

func (s *scheduling) report(cmd *cobra.Command, result map[string]any, text string) error {
	if s.a.json {
		return cli.WriteJSON(cmd.OutOrStdout(), "backup.schedule", result)
	}
	_, err := fmt.Fprintln(cmd.OutOrStdout(), text)
	return err
}
