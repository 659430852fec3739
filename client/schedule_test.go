package client_test

import (
	"errors"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/fault"
)

// TestScheduledMessagesLeaveInTime has one message leave, one be taken back by the other device, and one be
// sent by the other device, as the one that it was written on is off. Each comes once.
func TestScheduledMessagesLeaveInTime(t *testing.T) {
	inFakeTime(t, func(t *testing.T, m mailboxes) {
		alice, words := create(t, m, "Alice")
		bob, _ := create(t, m, "Bob")
		second := link(t, m, alice, words, "second")
		start := time.Now()
		at := func(text string, after time.Duration) client.Scheduled {
			t.Helper()
			s, err := alice.Schedule(patient(t), bob.id(), client.Outgoing{Text: text}, start.Add(after))
			if err != nil {
				t.Fatal(err)
			}
			return s
		}
		at("one", time.Hour)
		never := at("never", 2*time.Hour)
		at("two", 3*time.Hour)
		if _, err := alice.Schedule(patient(t), bob.id(), client.Outgoing{Text: "late"}, start); err == nil {
			t.Error("a time that has passed: want an error")
		}
		time.Sleep(time.Minute)
		if all, err := second.Scheduled(patient(t)); err != nil || len(all) != 3 || all[1].ID != never.ID {
			t.Fatalf("the other device knows %+v, %v, want three", all, err)
		}
		if err := second.Unschedule(patient(t), never.ID); err != nil {
			t.Fatal(err)
		}
		if err := second.Unschedule(patient(t), never.ID); !errors.Is(err, client.ErrNotFound) {
			t.Errorf("take it back again: got %v, want not found", err)
		}
		time.Sleep(time.Until(start.Add(time.Hour)))
		if got := bob.message(t, "one"); got.SentAt.Before(start.Add(time.Hour)) {
			t.Errorf("sent at %s, want an hour after %s", got.SentAt, start)
		}
		alice.stop()
		time.Sleep(time.Until(start.Add(3*time.Hour + time.Minute)))
		bob.message(t, "two")
		time.Sleep(time.Hour)
		all, err := bob.Messages(patient(t), client.Filter{})
		if err != nil || len(all) != 2 {
			t.Errorf("bob has %+v, %v, want two messages", all, err)
		}
		if left, err := second.Scheduled(patient(t)); err != nil || len(left) != 0 {
			t.Errorf("still scheduled: %+v, %v", left, err)
		}
	})
}

// TestScheduledFilesLeaveFromAnyDevice: the device that has the files is off when their time comes.
func TestScheduledFilesLeaveFromAnyDevice(t *testing.T) {
	inFakeTime(t, func(t *testing.T, m mailboxes) {
		alice, words := create(t, m, "Alice")
		bob, _ := create(t, m, "Bob")
		second := link(t, m, alice, words, "second")
		later := func(name string, after time.Duration) client.Scheduled {
			t.Helper()
			s, err := alice.Schedule(patient(t), bob.id(), client.Outgoing{Files: []client.File{{Name: name,
				Data: strings.NewReader("in " + name)}}}, time.Now().Add(after))
			must(t, err)
			_, err = alice.Wait(patient(t), s.Files[0].Message(), client.StateStored)
			must(t, err)
			return s
		}
		song := later("song.txt", time.Hour)
		_, err := alice.Schedule(patient(t), bob.id(), client.Outgoing{ID: song.ID, Files: []client.File{{
			Name: "song.txt", Data: strings.NewReader("in song.txt")}}}, song.At)
		if notes := alice.texts(t, alice.id()); err != nil || len(notes) != 1 {
			t.Errorf("the same call again: got %v and the notes %q, want one", err, notes)
		}
		never := later("never.txt", 2*time.Hour)
		if _, err := alice.Schedule(patient(t), bob.id(), client.Outgoing{Text: "far", Forward: never.Files},
			time.Now().Add(8*24*time.Hour)); !errors.Is(err, fault.Invalid) {
			t.Errorf("files in eight days: got %v, want invalid", err)
		}
		time.Sleep(time.Minute)
		must(t, second.Unschedule(patient(t), never.ID))
		time.Sleep(time.Minute)
		alice.stop()
		time.Sleep(time.Hour)
		got := bob.next(t, "the song", func(e client.Event) bool { return e.Kind == client.EventMessage }).Message
		if len(got.Attachments) != 1 || got.Attachments[0].Name != "song.txt" {
			t.Fatalf("got %+v, want the song", got)
		}
		in, err := bob.OpenAttachment(patient(t), got.Attachments[0])
		must(t, err)
		if b, err := io.ReadAll(in); err != nil || string(b) != "in song.txt" {
			t.Errorf("got %q, %v, want the song", b, err)
		}
		must(t, in.Close())
		time.Sleep(3 * time.Hour)
		if notes := second.texts(t, second.id()); len(notes) != 0 {
			t.Errorf("the notes that had the files stay: %q", notes)
		}
		if all := bob.texts(t, second.id()); len(all) != 1 {
			t.Errorf("Bob got %q, want one message", all)
		}
	})
}

// A device gives another a minute to send its own message. That must not hold up the device's messages.
func TestScheduledMessageDoesNotWaitForThatOfAnotherDevice(t *testing.T) {
	inFakeTime(t, func(t *testing.T, m mailboxes) {
		alice, words := create(t, m, "Alice")
		bob, _ := create(t, m, "Bob")
		second := link(t, m, alice, words, "second")
		at := time.Now().Add(time.Hour)
		_, err := alice.Schedule(patient(t), bob.id(), client.Outgoing{Text: "other"}, at)
		must(t, err)
		_, err = second.Schedule(patient(t), bob.id(), client.Outgoing{Text: "own"}, at.Add(time.Second))
		must(t, err)
		time.Sleep(time.Minute)
		alice.stop()
		time.Sleep(time.Until(at))
		if late := bob.message(t, "own").SentAt.Sub(at); late > 10*time.Second {
			t.Errorf("the device's own message was sent %v late", late)
		}
		time.Sleep(time.Minute)
		bob.message(t, "other")
	})
}
