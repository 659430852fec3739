package upgrade

import (
	"context"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// A backedUp is an account whose profile "first" has backed up a note.
type backedUp struct {
	*lab
	current release
	words   string
}

const backedUpNote = "from the backup"

func newBackedUp(t *testing.T, current release) backedUp {
	l := newLab(t, current)
	created, words := l.createAlice(current)
	alice := regexp.MustCompile(`05[0-9a-f]{64}`).FindString(created)
	l.ok(current, "sessionctl", "-p", "first", "send", alice, backedUpNote)
	l.ok(current, "sessionctl", "--yes", "-p", "first", "backup", "on")
	return backedUp{l, current, words}
}

// sweep lets a profile run for long enough to clean the mailbox after a removal. Nothing reports that it has.
func (b backedUp) sweep(r release, profile string) {
	ctx, stop := context.WithTimeout(b.Context(), 5*time.Second)
	defer stop()
	listen := b.command(ctx, r, "sessionctl", "-p", profile, "listen")
	listen.Cancel = func() error { return listen.Process.Signal(os.Interrupt) }
	if out, _ := listen.CombinedOutput(); ctx.Err() == nil {
		b.Fatalf("listen has ended early: %s", out)
	}
}

// wantOnlyTheCopy checks that the vault has lost the record, which is all that the fifth release reads, and that the backup
// is still there.
func (b backedUp) wantOnlyTheCopy(fifth release) {
	b.Helper()
	b.recoverWith(fifth, "earlier")
	b.wantNote(fifth, "earlier", false)
	b.recoverWith(b.current, "last")
	b.wantNote(b.current, "last", true)
}

func (b backedUp) recoverWith(r release, profile string) {
	b.Helper()
	b.ok(r, "sessionctl", "-p", profile, "restore", "--no-wait", "--words-file", b.words)
	b.sweep(r, profile)
}

func (b backedUp) wantNote(r release, profile string, want bool) {
	b.Helper()
	if log := b.ok(r, "sessionctl", "--json", "-p", profile, "log"); strings.Contains(log, backedUpNote) != want {
		b.Errorf("%s has the messages %s, want the note: %t", profile, log, want)
	}
}

func TestBackupBesideEarlierReleases(t *testing.T) {
	testenv.Long(t)
	fourth, fifth, current := build(t, FourthRelease), build(t, FifthRelease), build(t, "")
	for name, story := range map[string]func(backedUp){
		"0.4 recovers": func(b backedUp) {
			b.recoverWith(fourth, "second")
			b.wantOnlyTheCopy(fifth)
		},
		"0.4 is upgraded": func(b backedUp) {
			b.recoverWith(fourth, "second")
			if status := b.ok(current, "sessionctl", "-p", "second", "backup", "status"); !strings.Contains(status, "backup continue") {
				b.Errorf("got the status %q, want the advice to continue", status)
			}
			b.ok(current, "sessionctl", "-p", "second", "backup", "continue", "--words-file", b.words)
			b.wantNote(current, "second", true)
		},
		"0.4 revokes": func(b backedUp) {
			b.link(current, "first", fourth, "second", b.words)
			b.revokeFirst(fourth, "second")
			b.wantOnlyTheCopy(fifth)
		},
		"0.5 is upgraded": func(b backedUp) {
			b.recoverWith(fifth, "second")
			b.wantNote(fifth, "second", true)
			b.ok(current, "sessionctl", "-p", "second", "backup", "now")
			b.recoverWith(fourth, "third")
			b.wantOnlyTheCopy(fifth)
		},
		"0.5 turns it off": func(b backedUp) { b.turnOff(fifth, fourth) },
		"0.6 turns it off": func(b backedUp) { b.turnOff(current, fourth) },
	} {
		t.Run(name, func(t *testing.T) { story(newBackedUp(t, current)) })
	}
}

func (b backedUp) revokeFirst(r release, profile string) {
	b.Helper()
	shown := b.ok(b.current, "sessionctl", "--json", "-p", "first", "account", "show")
	id := regexp.MustCompile(`"device_id":"([0-9a-f]+)"`).FindStringSubmatch(shown)
	if id == nil {
		b.Fatalf("no device ID in %s", shown)
	}
	b.ok(r, "sessionctl", "--yes", "-p", profile, "device", "revoke", id[1])
	b.sweep(r, profile)
}

// turnOff turns the backup off with a release. A recovery by the sweeping one then leaves only the copy of the record.
func (b backedUp) turnOff(r, sweeping release) {
	b.link(b.current, "first", r, "second", b.words)
	b.ok(r, "sessionctl", "--yes", "-p", "second", "backup", "off")
	b.recoverWith(sweeping, "third")
	b.recoverWith(b.current, "fourth")
	b.wantNote(b.current, "fourth", false)
	if status := b.ok(b.current, "sessionctl", "-p", "fourth", "backup", "status"); !strings.Contains(status, "is off") {
		b.Errorf("got the status %q, want the backup off", status)
	}
}
