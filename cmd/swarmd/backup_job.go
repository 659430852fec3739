package main

import (
	"context"
	"os"
	"path/filepath"
	"strings"

	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/safefile"
	"github.com/starling-swarm/starling/internal/text/plain"
)

const (
	packagedProgram = "/usr/bin/swarmd"
	backupTimer     = "swarmd-backup.timer"
	backupService   = "swarmd-backup.service"
	// backupDropIn holds the job's command. Root runs that, so it is not in the directory that the node can write to.
	backupDropIn = "/etc/systemd/system/" + backupService + ".d/schedule.conf"
)

// backupJob is the command line that systemd or cron runs daily.
type backupJob []string

// check refuses the characters that have no quoting which all versions of cron and systemd share.
func (j backupJob) check() error {
	for _, word := range j {
		if plain.Line(word) != word || strings.ContainsAny(filepath.ToSlash(word), "\\\"\t") {
			return cli.Usage("%q has a control character, a double quote or a backslash: choose another path", word)
		}
	}
	return nil
}

func (j backupJob) shellLine() string {
	var words []string
	for _, word := range j {
		words = append(words, plain.Arg(word))
	}
	return strings.Join(words, " ")
}

// cronLine returns an entry for a crontab. Cron then mails only warnings and errors.
func (j backupJob) cronLine() string {
	return "30 3 * * * " + strings.ReplaceAll(j.shellLine(), "%", `\%`) + " >/dev/null"
}

// dropIn returns the settings that make the package's service run j, and let it write to dir.
func (j backupJob) dropIn(dir string) string {
	command := strings.ReplaceAll(strings.Join(j, `" "`), "$", "$$")
	text := "# Written by \"swarmd backup schedule\".\n[Service]\nExecStart=\n" +
		`ExecStart="` + command + "\"\n" +
		`ReadWritePaths="-` + dir + "\"\n"
	return strings.ReplaceAll(text, "%", "%%")
}

// hasBackupTimer reports whether the package's timer can serve the node with the given configuration.
func hasBackupTimer(config string) bool {
	return runsAsService(config) && (exists("/usr/lib/systemd/system/"+backupTimer) || exists("/etc/systemd/system/"+backupTimer))
}

// startTimer has systemd run j now and daily.
func (j backupJob) startTimer(ctx context.Context, dir string) error {
	if err := os.MkdirAll(filepath.Dir(backupDropIn), 0o755); err != nil {
		return err
	}
	if err := safefile.ReplaceMode(backupDropIn, []byte(j.dropIn(dir)), 0o644); err != nil {
		return err
	}
	if err := systemctl(ctx, "daemon-reload"); err != nil {
		return err
	}
	if err := systemctl(ctx, "enable", "--now", backupTimer); err != nil {
		return err
	}
	return systemctl(ctx, "restart", "--no-block", backupService)
}

func stopBackupTimer(ctx context.Context) error {
	if err := systemctl(ctx, "disable", "--now", backupTimer); err != nil {
		return err
	}
	if err := os.RemoveAll(backupDropIn); err != nil {
		return err
	}
	return systemctl(ctx, "daemon-reload")
}
