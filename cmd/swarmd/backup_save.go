package main

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"io"
	"path/filepath"

	"filippo.io/age"
	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/cluster"
	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/node/backup"
	"github.com/starling-swarm/starling/internal/text/plain"
)

func (a *app) backupSave() *cobra.Command {
	s := &saving{orderVerb: &orderVerb{a: a, exports: true}}
	var dir backupDir
	c := &cobra.Command{
		Use: "save FILE | --dir DIR", Short: "Save a backup while the cluster runs", Args: cobra.MaximumNArgs(1),
		Long: `Saves everything that the cluster acknowledged before the command began. Of a swarm that
has lost its majority it saves the best remaining copy, and warns that it may be behind.

Without --recipient or --passphrase-file, the backup is encrypted to backup.pub beside the
admin key. The first backup creates that file and its private key, backup.key. Move
backup.key to another machine: saving does not need it. The command prefers export.key in
the node's directory to admin.key.

With --dir it writes a dated file, reads it back, and then deletes this cluster's older
ones beyond --keep. The last one from before a loss of data stays. "swarmd backup schedule"
runs this daily, and its --keep is the default for its directory.`,
		Example: `  swarmd backup save club.backup
  swarmd backup save --dir /mnt/usb/backups --keep 14
  swarmd backup save - --recipient age1... > club.backup`,
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			if (len(args) == 1) == (dir.path != "") {
				return cli.Usage("give either FILE or --dir DIR")
			}
			if dir.path == "" && cmd.Flags().Changed("keep") {
				return cli.Usage("--keep needs --dir")
			}
			s.cmd = cmd
			if s.admin, err = a.admin(s.t); err != nil {
				return err
			}
			if dir.path != "" {
				return s.toDir(&dir)
			}
			return s.toFile(args[0])
		},
	}
	s.keyFlags(c)
	c.Flags().StringVar(&dir.path, "dir", "", "save a dated file in this `DIR`ectory")
	dir.keepFlag(c)
	c.Flags().StringArrayVar(&s.keys.recipients, "recipient", nil,
		"encrypt to this age public `KEY`; repeatable")
	s.keys.passphraseFlag(c)
	c.Flags().BoolVar(&s.keys.renew, "new-key", false, "create a new "+backupKeyFile+", if the old one is lost")
	c.MarkFlagsMutuallyExclusive("recipient", "passphrase-file", "new-key")
	return c
}

// saving is one run of backup save.
type saving struct {
	*orderVerb
	cmd     *cobra.Command
	admin   *node.Admin
	keys    backupKeys
	warning string // the first
}

func (s *saving) warn(format string, args ...any) {
	text := plain.Line(fmt.Sprintf(format, args...))
	s.warning = cmp.Or(s.warning, text)
	fmt.Fprintln(s.cmd.ErrOrStderr(), "warning:", text)
}

// meter shows the progress, except in a scheduled job: cron would mail it every night.
func (s *saving) meter() *meter {
	if s.cmd.Flags().Changed("dir") && cli.NewOutput(s.cmd.ErrOrStderr()).Screen() == nil {
		return &meter{ctx: s.cmd.Context(), stop: func() {}}
	}
	return newMeter(s.cmd, "saving")
}

func (s *saving) toFile(path string) error {
	file, err := s.a.newDestination(s.cmd, path, "backup", ageHeader)
	if err != nil {
		return err
	}
	h, err := s.save(path, func(_ *backup.Header, write func(io.Writer) error) error { return file.save(write) })
	if err != nil {
		return err
	}
	return s.a.describeBackup(file.report, "save", h, "saved", rotation{})
}

// save passes a backup to store, and records it. path is as for signOfAKey.
func (s *saving) save(path string, store func(h *backup.Header, write func(io.Writer) error) error) (*backup.Header, error) {
	ctx := s.cmd.Context()
	key, err := s.key(ctx)
	if s.warnOfEndedExportKey(s.cmd.ErrOrStderr()) {
		s.warning = "the key in " + exportKeyFile + " has ended"
	}
	if err != nil {
		return nil, err
	}
	to, err := s.keys.chosenRecipients()
	byDefault := err == nil && len(to) == 0
	if byDefault {
		pair := backupKeyPair{dir: filepath.Dir(s.keyFile()), notes: s.cmd.ErrOrStderr()}
		to, err = pair.recipients(s.keys.renew, func() (string, error) { return signOfAKey(ctx, s.admin, path) })
	}
	if err != nil {
		return nil, err
	}
	waiting := s.meter()
	b, err := s.admin.Backup(ctx, key)
	waiting.stop()
	if err != nil {
		return nil, s.explain(err, "")
	}
	defer b.States.Close()
	for _, id := range b.Behind {
		s.warn("swarm %s has no working majority or no intact replica; its copy in this backup may be behind", id)
	}
	err = store(b.Header, func(w io.Writer) error {
		p := s.meter()
		defer p.stop()
		return encryptBackup(w, to, b.Header, p.reader(b.States, b.Header.Size()))
	})
	if err != nil {
		return nil, s.explain(err, b.Failure())
	}
	if err := s.admin.RecordBackup(ctx, cluster.BackupRecord{SavedAt: b.Header.SavedAt, HasKey: byDefault}); err != nil {
		s.warn("the backup is complete, but the status will not show it: %v", err)
	}
	return b.Header, nil
}

// explain describes a failed save. failure is the node's own reason, if it gave one.
func (s *saving) explain(err error, failure string) error {
	switch {
	case s.cmd.Context().Err() != nil:
		return cli.Fail("save backup", s.cmd.Context().Err())
	case errors.Is(err, fault.Corrupt):
		// The error speaks of a damaged file, but there is none yet.
		why := cmp.Or(plain.Line(failure), "it has stopped, its copy fails a checksum, or the destination has stalled")
		return &cli.Error{What: "save backup: the node did not send all of it", Cause: errors.New(why), Code: "NET-100",
			Exit: cli.ExitNetwork, Try: []string{s.commandLine("status")}}
	}
	return cli.Fail("save backup", err)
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
