package upgrade

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// afterFilesExpire is longer than the nodes keep a message's file, so that only the backup can provide it.
const afterFilesExpire = 100 * 24 * time.Hour

func TestHistoryBackupsAreRecoveredWholeAndContinued(t *testing.T) {
	testenv.Extended(t)
	for _, name := range BackupFixtures() {
		t.Run(filepath.Base(name)+"/by a recovered device", func(t *testing.T) { inFixture(t, name, recoverAndContinue) })
		t.Run(filepath.Base(name)+"/by the upgraded device", func(t *testing.T) { inFixture(t, name, upgradeAndContinue) })
	}
}

func recoverAndContinue(w *world) {
	time.Sleep(afterFilesExpire)
	w.runNode(w.nodeConfig(1))
	recovered := w.recover("alice", "recovered")
	w.hasBackedUpHistory("alice", recovered)
	w.continuesBackup("alice", recovered)
}

func upgradeAndContinue(w *world) {
	w.runNode(w.nodeConfig(1))
	alice := w.open("alice")
	w.run(alice)
	w.continuesBackup("alice", alice)
}

// Release 0.4 has recovered Carol's account, and so deleted the record of her backup. Only its copy is left.
func TestHistoryBackupSurvivesARecoveryByTheFourthRelease(t *testing.T) {
	testenv.Extended(t)
	name := filepath.Join("backup", SixthRelease)
	t.Run("recovered", func(t *testing.T) {
		inFixture(t, name, func(w *world) {
			w.runNode(w.nodeConfig(1))
			w.hasBackedUpHistory("carol", w.recover("carol", "recovered"))
		})
	})
	t.Run("upgraded", func(t *testing.T) {
		inFixture(t, name, func(w *world) {
			w.runNode(w.nodeConfig(1))
			carol := w.open("carol")
			w.run(carol)
			w.must(carol.SyncToHeads(w.ctx()))
			w.must(carol.Backup().Refresh(w.ctx()))
			if b, err := carol.Backup().Get(w.ctx()); err != nil || !b.Abandoned {
				w.Fatalf("got the backup %+v, %v, want it abandoned", b, err)
			}
			w.must(carol.Backup().Continue(w.ctx(), w.text("carol.words")))
			w.hasBackedUpHistory("carol", carol)
			w.continuesBackup("carol", carol)
		})
	})
}

// recover makes a new profile the only device of an account, with its recovery phrase.
func (w *world) recover(account, profile string) *client.Client {
	w.Helper()
	cfg := w.config(profile)
	var err error
	cfg.Cluster, err = client.ParseClusterFile([]byte(w.text("cluster/node-1/cluster.json")))
	w.must(err)
	c, _, err := client.Restore(w.ctx(), cfg, w.text(account+".words"), client.RestoreOptions{NoWait: true})
	w.must(err)
	w.Cleanup(func() { w.must(c.Close()) })
	// A later recovery removes this device, which ends its run with an error.
	ended := make(chan error, 1)
	go func() { ended <- c.Run(w.Context()) }()
	w.Cleanup(func() { <-ended })
	return c
}

// continuesBackup has a device add a note to the backup. The next recovery must get the recorded history and the note.
func (w *world) continuesBackup(account string, c *client.Client) {
	w.Helper()
	const note = "after the upgrade"
	_, err := c.Send(w.ctx(), c.Account().ID, client.Outgoing{Text: note})
	w.must(err)
	w.must(c.Backup().Now(w.ctx()))
	last := w.recover(account, "last")
	w.hasBackedUpHistory(account, last)
	w.getsOnce("last", last, note)
}

// A loggedMessage has the fields of sessionctl log --json that a backup must preserve.
type loggedMessage struct {
	ID, Conversation, From, Text string
	SentAt                       int64 `json:"sent_at"`
	Edited, Deleted              bool
	ReplyTo                      string `json:"reply_to"`
	Reactions                    []loggedReaction
	Attachments                  []loggedFile
	Notice                       *struct{ Kind string }
}

type loggedReaction struct{ Emoji, From string }

type loggedFile struct {
	Name, Type string
	Size       uint64
}

func logged(m client.Message) loggedMessage {
	out := loggedMessage{ID: m.ID.String(), Conversation: m.Conversation, From: m.From.String(), Text: m.Text,
		SentAt: m.SentAt.UnixMilli(), Edited: m.Edited, Deleted: m.Deleted,
		Reactions: []loggedReaction{}, Attachments: []loggedFile{}}
	if m.ReplyTo != nil {
		out.ReplyTo = m.ReplyTo.String()
	}
	for _, r := range m.Reactions {
		out.Reactions = append(out.Reactions, loggedReaction{r.Emoji, r.From.String()})
	}
	for _, a := range m.Attachments {
		out.Attachments = append(out.Attachments, loggedFile{a.Name, a.Type, a.Size})
	}
	if m.Notice != nil {
		out.Notice = &struct{ Kind string }{string(m.Notice.Kind)}
	}
	return out
}

// hasBackedUpHistory waits until a device has restored the backup. Its messages and files must be those that the release
// printed when it made the backup.
func (w *world) hasBackedUpHistory(account string, c *client.Client) {
	w.Helper()
	w.eventually(func() error {
		b, err := c.Backup().Get(w.Context())
		w.must(err)
		if !b.On || !b.Held || b.Restoring || b.RestoredFrom.IsZero() {
			return fmt.Errorf("got the backup %+v, want it on and restored", b)
		}
		return nil
	})
	all, err := c.Messages(w.ctx(), client.Filter{})
	w.must(err)
	for line := range strings.Lines(w.text("expected/" + account + ".jsonl")) {
		var want loggedMessage
		w.must(json.Unmarshal([]byte(line), &want))
		found := slices.DeleteFunc(slices.Clone(all), func(m client.Message) bool { return m.ID.String() != want.ID })
		if len(found) != 1 {
			w.Errorf("got %d messages, want one: %s", len(found), line)
			continue
		}
		got := logged(found[0])
		if want.Notice != nil {
			got.Text = want.Text // each release words notices in its own way
		}
		if !reflect.DeepEqual(got, want) {
			w.Errorf("got the message %+v, want %+v", got, want)
		}
		w.hasRecordedFiles(c, found[0])
	}
}

// hasRecordedFiles compares the attachments of a message with the fixture's files of the same names.
func (w *world) hasRecordedFiles(c *client.Client, m client.Message) {
	w.Helper()
	for _, a := range m.Attachments {
		want, err := os.ReadFile(w.path("files", a.Name))
		w.must(err)
		r, err := c.OpenAttachment(w.ctx(), a)
		w.must(err)
		got, err := io.ReadAll(r)
		w.must(err)
		w.must(r.Close())
		if !bytes.Equal(got, want) {
			w.Errorf("%s: got %d bytes that are not the file's %d", a.Name, len(got), len(want))
		}
	}
}
