package view

import (
	"fmt"
	"io"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/render"
)

// BackupContents describes the contents of a history backup.
func BackupContents(b client.Backup) string {
	return fmt.Sprintf("%s and %s (%s)", render.Count(b.Messages, "message"), render.Count(b.Files, "file"),
		render.Size(b.Bytes))
}

// BackupWarnings returns what is wrong with a history backup, as sentences without a capital or a period.
func BackupWarnings(b client.Backup) (lines []string) {
	if b.Stale {
		lines = append(lines, "the backup is more than two days old: newer messages would be lost with your devices")
	}
	if b.Erasing {
		lines = append(lines, "the backup is not completely erased yet")
	}
	if b.MessagesLeft > 0 {
		lines = append(lines, fmt.Sprintf("left out for lack of space: the oldest %s", render.Count(b.MessagesLeft, "message")))
	}
	if b.FilesLeft > 0 {
		lines = append(lines, fmt.Sprintf("left out for lack of space: %s; the cluster's operator can allow more",
			render.Count(b.FilesLeft, "file")))
	}
	if b.FilesAbsent > 0 {
		lines = append(lines, "left out because not downloaded: "+render.Count(b.FilesAbsent, "file"))
	}
	if b.Cause != "" {
		lines = append(lines, "the last attempt failed: "+render.Printable(b.Cause))
	}
	return lines
}

// WriteBackup prints the state of a history backup. self is the command prefix for hints.
func WriteBackup(w io.Writer, st render.Style, b client.Backup, self string, now time.Time) {
	switch {
	case !b.On:
		fmt.Fprintf(w, "The backup is off: your messages exist only on your devices. Turn it on: %s backup on\n", self)
	case b.Abandoned:
		writeAbandoned(w, self)
	case b.Paused:
		writePaused(w, self)
	case b.At.IsZero():
		fmt.Fprintf(w, "The backup is on, but not complete yet. Finish it: %s backup now\n", self)
	default:
		fmt.Fprintf(w, "The backup is on. Last made: %s (%s)\n", render.Ago(b.At, now), render.Minute(b.At, now.Location()))
	}
	if b.On {
		fmt.Fprintf(w, "It has %s, of at most %s.\n", BackupContents(b), render.Size(b.Limit))
	}
	if b.On && !b.Held && !b.Abandoned {
		fmt.Fprintln(w, "This device can neither read nor write it, because it lacks the earlier messages.")
	}
	if !b.RestoredFrom.IsZero() {
		fmt.Fprintf(w, "This device got its earlier messages from the backup of %s.\n", render.Minute(b.RestoredFrom, now.Location()))
	}
	if b.Restoring {
		fmt.Fprintf(w, "This device is still restoring it. Wait for that: %s backup now\n", self)
	}
	for _, line := range BackupWarnings(b) {
		fmt.Fprintln(w, st.Yellow("!"), line)
	}
}

func writeAbandoned(w io.Writer, self string) {
	fmt.Fprintf(w, "The backup is on, but gets no new messages: no device of the account has its key.\n"+
		"  %[1]s backup continue   # with the recovery phrase; this device then gets all its messages\n"+
		"  %[1]s backup off        # give it up\n", self)
}
