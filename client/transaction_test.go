package client_test

import (
	"errors"
	"runtime/debug"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/admission"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/private"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

var errDiskFull = &fault.Error{Kind: fault.Limited, Op: "store", Detail: "the disk is full", Cause: syscall.ENOSPC}

// Transactions change the documents in memory. One that begins just as another fails must not get those changes, because
// it would store them.
func TestFailedChangeIsNeverVisible(t *testing.T) {
	inFakeTime(t, func(t *testing.T, cluster mailboxes) {
		c := idleClient(t, cluster)
		c.SetStoreHook(func(string) error { return errors.New("the disk failed") })
		var done atomic.Bool
		var reader sync.WaitGroup
		reader.Go(func() {
			for i := 0; i < 20_000 && !done.Load(); i++ { // a scheduler may run it until it blocks
				if name := c.Account().Name; name != "Alice" {
					t.Errorf("got name %q, want Alice", name)
					return
				}
			}
		})
		for range 50 {
			if err := c.Rename(t.Context(), "Alicia"); err == nil {
				t.Error("rename: got no error from a failing store")
			}
		}
		done.Store(true)
		reader.Wait()
	})
}

func TestDocumentsAreOutOfReachAfterTheirTransaction(t *testing.T) {
	inFakeTime(t, func(t *testing.T, cluster mailboxes) {
		read, err := idleClient(t, cluster).KeepTransaction()
		must(t, err)
		defer func() {
			if recover() == nil {
				t.Error("the documents were read without the store's lock")
			}
		}()
		read()
	})
}

// Servers such as the daemon recover from a panic in a request, and go on with the same client.
func TestChangeThatPanicsIsNotStoredByTheNext(t *testing.T) {
	inFakeTime(t, func(t *testing.T, cluster mailboxes) {
		c := idleClient(t, cluster)
		c.SetStoreHook(func(string) error { panic("bug") })
		func() {
			defer func() {
				if recover() == nil {
					t.Error("rename: got no panic")
				}
			}()
			c.Rename(t.Context(), "Alicia")
		}()
		c.SetStoreHook(nil)
		must(t, c.SetSetting(t.Context(), "typing", false))
		if name := c.Account().Name; name != "Alice" {
			t.Errorf("got name %q, want Alice", name)
		}
	})
}

func TestFailedReadDoesNotBlankAContact(t *testing.T) {
	inFakeTime(t, func(t *testing.T, cluster mailboxes) {
		alice, _ := create(t, cluster, "Alice")
		bob, _ := create(t, cluster, "Bob")
		_, err := alice.AddContact(patient(t), bob.id(), "")
		must(t, err)
		bob.storeTexts(t, alice.id(), "hello", 1)
		alice.stop()
		c, err := client.Open(alice.cfg)
		must(t, err)
		defer c.Close()
		if c.ReadPersonAfterFailure(bob.id()) == nil {
			t.Fatal("read: got no error after a failed statement")
		}
		if known, err := c.KnowsCertificates(bob.id()); err != nil || !known {
			t.Errorf("got %v, %v, want the contact's certificates", known, err)
		}
	})
}

func TestRemovalOfAContactIsRepeatedAfterAFullDisk(t *testing.T) {
	testenv.Slow(t)
	inFakeTime(t, func(t *testing.T, cluster mailboxes) {
		phone, words := create(t, cluster, "Alice")
		bob, _ := create(t, cluster, "Bob")
		_, err := phone.AddContact(patient(t), bob.id(), "")
		must(t, err)
		laptop := link(t, cluster, phone, words, "laptop")
		time.Sleep(time.Minute)
		laptop.stop()
		must(t, phone.Contact(bob.id()).Remove(patient(t)))
		time.Sleep(time.Minute)
		offline, err := client.Open(laptop.cfg)
		must(t, err)
		must(t, offline.Contact(bob.id()).SetNick(t.Context(), "stale"))

		var failed atomic.Bool
		offline.SetStoreHook(func(string) error {
			stack := string(debug.Stack())
			if strings.Contains(stack, "RepeatRemovals") && !strings.Contains(stack, "inbox.") && !failed.Swap(true) {
				return errDiskFull
			}
			return nil
		})
		laptop = run(t, offline, laptop.cfg)
		time.Sleep(3 * time.Hour)
		if !failed.Load() {
			t.Fatal("the removal was never repeated")
		}
		for name, d := range map[string]*device{"phone": phone, "laptop": laptop} {
			if got, _ := d.Contact(bob.id()).Get(t.Context()); got.Nick != "" {
				t.Errorf("%s: the removed contact has the nickname %q", name, got.Nick)
			}
		}
	})
}

// The race detector fails this test if a method reads the documents outside a transaction.
func TestMethodsWaitWhileDocumentsChange(t *testing.T) {
	inFakeTime(t, func(t *testing.T, cluster mailboxes) {
		bob, _ := create(t, cluster, "Bob")
		c := idleClient(t, cluster)
		key := private.KeyOf([private.Size]byte{1})
		invitation := admission.Link{Cluster: cluster.ClusterFile().Link(), Secret: key, Inviter: bob.id(),
			Token: admission.Token(key.Signing(), admission.Change{})}
		invitation.Cluster.Bootstrap = []directory.Bootstrap{{ClientAddrs: []string{"127.0.0.1:1"}}} // never dialed
		var callers sync.WaitGroup
		must(t, c.NameStrangers(50, func() {
			callers.Go(func() {
				if err := c.Group(ident.GroupID{1}).DeclineCall(t.Context()); !errors.Is(err, fault.NotFound) {
					t.Errorf("decline call: got %v, want not found", err)
				}
			})
			callers.Go(func() {
				if news, err := c.LinkNews(t.Context(), invitation.Text()); err != nil || !news.Contact {
					t.Errorf("inspect invitation: got %+v, %v, want a new contact", news, err)
				}
			})
		}))
		callers.Wait()
	})
}
