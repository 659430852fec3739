package client_test

import (
	"encoding/base64"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/client/internal/histories"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

func (d *device) backUp(t *testing.T) client.Backup {
	t.Helper()
	must(t, d.Backup().TurnOn(patient(t)))
	must(t, d.Backup().Now(patient(t)))
	return d.backup(t)
}

func (d *device) backup(t *testing.T) client.Backup {
	t.Helper()
	b, err := d.Backup().Get(t.Context())
	must(t, err)
	return b
}

func (d *device) volumes(t *testing.T) []ident.MailboxID {
	t.Helper()
	all, err := d.BackupMailboxes()
	must(t, err)
	return all
}

// blobBytes returns the size of the chunks that mailboxes hold, once those that were deleted have expired.
func blobBytes(m mailboxes, volumes []ident.MailboxID) (n int) {
	time.Sleep(time.Minute)
	for _, v := range volumes {
		for _, e := range m.Held(v, envelope.Blobs) {
			n += len(e.Body)
		}
	}
	return n
}

// restored recovers an account on a new device and waits for its backup.
func restored(t *testing.T, cluster home, words string) *device {
	t.Helper()
	d := recovered(t, cluster, words, "new phone")
	must(t, d.WaitHistories(patient(t)))
	return d
}

func wantTexts(t *testing.T, d *device, want ...string) {
	t.Helper()
	if got := texts(t, d, client.Filter{}); !slices.Equal(got, want) {
		t.Errorf("%s has the messages %q, want %q", d.cfg.Label, got, want)
	}
}

// note sends a note to self a moment after the last.
func (d *device) note(t *testing.T, text string) client.Ref {
	t.Helper()
	defer time.Sleep(time.Second)
	return client.Ref{Author: d.id(), ID: d.send(t, d.id(), text).ID}
}

func TestBackupBringsBackMessagesAndFilesAfterAYear(t *testing.T) {
	testenv.Slow(t)
	inFakeTime(t, func(t *testing.T, m mailboxes) {
		alice, words := create(t, m, "Alice")
		bob, _ := create(t, m, "Bob")
		if b := alice.backup(t); b.On {
			t.Fatalf("a new account has the backup %+v, want it off", b)
		}
		if err := alice.Backup().Now(patient(t)); !errors.Is(err, client.ErrNotFound) {
			t.Errorf("back up while it is off: got %v, want not found", err)
		}
		first := alice.send(t, bob.id(), "one")
		bob.message(t, "one")
		photo, film := lost{"photo", 3_000}, lost{"film", 1_100_000}
		bob.sendFile(t, alice.id(), photo)
		bob.sendFile(t, alice.id(), lost{"never opened", 10})
		alice.sendFile(t, bob.id(), film)
		must(t, alice.reads(t, photo))
		_, err := alice.Message(client.Ref{Author: alice.id(), ID: first.ID}).Edit(t.Context(), "one, edited")
		must(t, err)
		timer := func(m *client.Outgoing) { m.Expire = &client.Timer{After: 1000 * 24 * time.Hour} }
		alice.sendFile(t, bob.id(), lost{"disappearing", 50_000}, timer)

		b := alice.backUp(t)
		if !b.On || !b.Held || b.Messages != 4 || b.Files != 2 || b.FilesAbsent != 1 || time.Since(b.At) > time.Minute {
			t.Errorf("got %+v, want a current backup of 4 messages and 2 files, and 1 absent", b)
		}
		alice.stop()
		bob.stop()
		time.Sleep(385 * 24 * time.Hour)

		phone := restored(t, m, words)
		wantTexts(t, phone, "one, edited", "photo", "never opened", "film")
		must(t, phone.reads(t, photo))
		must(t, phone.reads(t, film))
		if got := contactOf(t, phone, bob.id()); got.Name != "Bob" {
			t.Errorf("the contact is called %q, want Bob", got.Name)
		}
	})
}

func TestBackupFollowsChangesByItself(t *testing.T) {
	testenv.Slow(t)
	inFakeTime(t, func(t *testing.T, m mailboxes) {
		alice, words := create(t, m, "Alice")
		secret, edited := alice.note(t, "secret"), alice.note(t, "draft")
		film := alice.sendFile(t, alice.id(), lost{"film", 600_000})
		alice.backUp(t)
		for _, ref := range []client.Ref{secret, film} {
			_, err := alice.Message(ref).Delete(t.Context())
			must(t, err)
		}
		_, err := alice.Message(edited).Edit(t.Context(), "final")
		must(t, err)
		alice.note(t, "later")
		alice.stop()
		time.Sleep(8 * time.Hour)

		alice = alice.reopen(t)
		time.Sleep(20 * time.Second)
		volumes := alice.volumes(t)
		alice.stop()
		if n := blobBytes(m, volumes); n > 5_000 {
			t.Errorf("the nodes hold %d bytes of the backup, want none of the deleted file", n)
		}
		wantTexts(t, restored(t, m, words), "final", "later")
	})
}

// A device in use renews the backup, and warns when it is stale.
func TestBackupIsRenewedWithoutUploads(t *testing.T) {
	testenv.Slow(t)
	inFakeTime(t, func(t *testing.T, m mailboxes) {
		must(t, m.SetLimit("mailbox-bytes", 1<<20))
		alice, words := create(t, m, "Alice")
		film := lost{"film", 1_500_000}
		alice.sendFile(t, alice.id(), film)
		alice.backUp(t)
		volumes := alice.volumes(t)
		last := m.Held(volumes[len(volumes)-1], envelope.Blobs)
		alice.stop()
		time.Sleep(300 * 24 * time.Hour)

		c, err := client.Open(alice.cfg)
		must(t, err)
		if b, err := c.Backup().Get(t.Context()); err != nil || !b.Stale {
			t.Errorf("after 300 days: got %+v, %v, want a stale backup", b, err)
		}
		alice = run(t, c, alice.cfg)
		time.Sleep(20 * time.Second)
		if b := alice.backup(t); b.Stale {
			t.Errorf("after 20 s online: got %+v, want a current backup", b)
		}
		alice.stop()
		time.Sleep(380 * 24 * time.Hour)
		now := m.Held(volumes[len(volumes)-1], envelope.Blobs)
		if len(volumes) < 3 || len(now) == 0 || now[0].Seq != last[0].Seq {
			t.Errorf("the last of %d volumes has %d chunks, want those of the first upload", len(volumes), len(now))
		}
		must(t, restored(t, m, words).reads(t, film))
	})
}

func TestBackupOffErasesIt(t *testing.T) {
	testenv.Slow(t)
	inFakeTime(t, func(t *testing.T, m mailboxes) {
		alice, words := create(t, m, "Alice")
		alice.note(t, "one")
		alice.backUp(t)
		laptop := link(t, m, alice, words, "laptop")
		laptop.whole(t)
		volumes := alice.volumes(t)
		must(t, laptop.Backup().TurnOff(patient(t)))
		if n := blobBytes(m, volumes); n > 0 || alice.backup(t).On {
			t.Errorf("the nodes hold %d bytes and the other device has %+v, want it erased and off", n, alice.backup(t))
		}

		alice.backUp(t)
		time.Sleep(time.Minute)
		if b := laptop.backup(t); !b.Held {
			t.Errorf("turned on again: the other device has %+v, want it to hold the backup", b)
		}
		must(t, alice.Backup().TurnOff(patient(t)))
		wantTexts(t, restored(t, m, words))
	})
}

func TestDeviceWithoutHistoryCannotReadOrShortenTheBackup(t *testing.T) {
	testenv.Slow(t)
	inFakeTime(t, func(t *testing.T, m mailboxes) {
		alice, words := create(t, m, "Alice")
		alice.note(t, "earlier")
		alice.backUp(t)
		alice.KeepHistory(true)
		kiosk := link(t, m, alice, words, "kiosk")
		time.Sleep(5 * time.Second)
		alice.note(t, "later")
		must(t, alice.Backup().Now(patient(t)))

		for name, err := range map[string]error{"now": kiosk.Backup().Now(patient(t)), "off": kiosk.Backup().TurnOff(patient(t))} {
			if !errors.Is(err, client.ErrDenied) {
				t.Errorf("backup %s: got %v, want denied", name, err)
			}
		}
		if b := kiosk.backup(t); !b.On || b.Held || b.Messages != 2 {
			t.Errorf("got %+v, want the size of a backup that it does not hold", b)
		}
		if record := backupRecord(t, m, kiosk); record.Index != nil {
			t.Error("its keys open the index")
		}
		wantTexts(t, kiosk, "later")

		// Any device can delete from the vault, and a holder repairs that.
		_, err := kiosk.Put(patient(t), envelope.Store{Namespace: envelope.Vault, Key: account.BackupKey(), Body: []byte{1, 2}})
		must(t, err)
		must(t, alice.Backup().Now(patient(t)))
		alice.stop()
		time.Sleep(9 * time.Hour)
		wantTexts(t, restored(t, m, words), "earlier", "later")
	})
}

// backupRecord opens the account's backup record with a device's keys.
func backupRecord(t *testing.T, m mailboxes, d *device) (record *account.BackupRecord) {
	t.Helper()
	err := errors.New("there is no backup record")
	for _, e := range m.Held(d.Mailbox(), envelope.Vault) {
		if e.Key == account.BackupKey() {
			d.Keys(func(s *account.State) { record, err = s.OpenBackup(e.Body, nil) })
		}
	}
	must(t, err)
	return record
}

func TestRevokedDeviceLosesTheBackup(t *testing.T) {
	testenv.Slow(t)
	inFakeTime(t, func(t *testing.T, m mailboxes) {
		alice, words := create(t, m, "Alice")
		photo := lost{"photo", 3_000}
		alice.sendFile(t, alice.id(), photo)
		alice.backUp(t)
		laptop := link(t, m, alice, words, "laptop")
		laptop.whole(t)
		if backupRecord(t, m, laptop).Index == nil {
			t.Fatal("a device with the history did not get the key with its link")
		}
		must(t, laptop.Backup().Now(patient(t)))
		known := laptop.volumes(t)

		must(t, alice.Device(laptop.Account().Device).Revoke(patient(t)))
		time.Sleep(5 * time.Minute)
		if backupRecord(t, m, laptop).Index != nil {
			t.Error("the revoked device opens the new index")
		}
		if n := blobBytes(m, known); n > 0 {
			t.Errorf("the volumes that it can empty hold %d bytes, want none", n)
		}
		alice.stop()
		time.Sleep(100 * 24 * time.Hour)
		must(t, restored(t, m, words).reads(t, photo))
	})
}

// The only device of a recovery is lost again before it has read the backup, and before it has rewritten it.
func TestInterruptedBackupAndRecoveryLoseNothing(t *testing.T) {
	testenv.Slow(t)
	inFakeTime(t, func(t *testing.T, m mailboxes) {
		net := &tapped{}
		tappedConfig := func() client.Config {
			cfg := config(t, m, "phone")
			cfg.SetNetwork(func(inner client.Network) client.Network { net.Network = inner; return net })
			return cfg
		}
		// cut kills a device when n requests for its backup have been answered.
		cut := func(n int, start func() *device) *device {
			dead := make(chan struct{})
			net.tap(func(purpose string, _ *envelope.Request, _ *envelope.Response) error {
				if purpose == histories.PurposeHistory {
					if n--; n == 0 {
						close(dead)
					}
				}
				if n <= 0 {
					return errLost
				}
				return nil
			})
			d := start()
			<-dead
			d.kill(t)
			net.tap(nil)
			return d
		}
		alice, words := createWith(t, tappedConfig(), "Alice")
		must(t, alice.Seed(5, 3, 900))
		want := texts(t, alice, client.Filter{})
		alice.backUp(t)
		alice.note(t, "too late")
		alice.stop()
		time.Sleep(9 * time.Hour)
		cut(1, func() *device { return alice.reopen(t) })

		recover := func() *device {
			cfg := tappedConfig()
			c, _, err := client.Restore(patient(t), cfg, words, client.RestoreOptions{NoWait: true})
			must(t, err)
			return run(t, c, cfg)
		}
		for _, n := range []int{1, 7, 14, 25} {
			cut(n, recover)
		}
		phone := cut(7, recover).reopen(t)
		must(t, phone.WaitHistories(patient(t)))
		wantTexts(t, phone, want...)
	})
}

// Each device writes only what it has read, so one that lacks messages does not remove them.
func TestDevicesShareOneBackup(t *testing.T) {
	testenv.Slow(t)
	inFakeTime(t, func(t *testing.T, m mailboxes) {
		alice, words := create(t, m, "Alice")
		laptop := link(t, m, alice, words, "laptop")
		laptop.whole(t)
		must(t, alice.Seed(2, 1, 3)) // too few changes to start a comparison
		want := append(texts(t, alice, client.Filter{}), "from the laptop")
		alice.backUp(t)
		alice.stop()
		laptop.note(t, "from the laptop")
		must(t, laptop.Backup().Now(patient(t)))

		alice = alice.reopen(t)
		must(t, alice.Backup().Now(patient(t)))
		parts := m.Held(alice.volumes(t)[0], envelope.Blobs)
		for _, d := range []*device{laptop, alice, laptop} {
			must(t, d.Backup().Now(patient(t)))
		}
		if now := m.Held(alice.volumes(t)[0], envelope.Blobs); now[len(now)-1].Seq != parts[len(parts)-1].Seq {
			t.Error("devices with the same messages rewrite each other's parts")
		}
		wantTexts(t, restored(t, m, words), want...)
	})
}

func TestBackupKeepsTextsAndNewFilesWithinItsLimit(t *testing.T) {
	testenv.Slow(t)
	inFakeTime(t, func(t *testing.T, m mailboxes) {
		must(t, m.SetLimit("backup-bytes", 1<<20))
		alice, words := create(t, m, "Alice")
		old, recent := lost{"old", 600_000}, lost{"recent", 600_000}
		alice.sendFile(t, alice.id(), old)
		alice.backUp(t)
		alice.sendFile(t, alice.id(), recent)
		if b := alice.backUp(t); b.Messages != 2 || b.Files != 1 || b.FilesLeft != 1 || b.Bytes > b.Limit {
			t.Errorf("got %+v, want both messages and one file within the limit", b)
		}
		alice.next(t, "the notice", func(e client.Event) bool {
			return e.Kind == client.EventNotice && strings.Contains(e.Text, "left out")
		})
		alice.stop()
		phone := restored(t, m, words)
		phone.wantFiles(t, "after the recovery", "recent")

		random := testenv.Rand(t)
		for range 30 {
			text := make([]byte, 48_000)
			for i := range text {
				text[i] = byte(random.Uint32())
			}
			phone.note(t, base64.StdEncoding.EncodeToString(text))
		}
		if b := phone.backUp(t); b.Files != 0 || b.MessagesLeft == 0 || b.Messages+b.MessagesLeft != 32 || b.Bytes > b.Limit {
			t.Errorf("with more text than fits: got %+v, want the newest messages and no file", b)
		}
	})
}
