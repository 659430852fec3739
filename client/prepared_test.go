package client_test

import (
	"os"
	"path/filepath"
	"reflect"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cluster/clustertest"
	"github.com/starling-swarm/starling/internal/testkit/swarmtest"
)

// Most stories begin by creating Alice and Bob, which takes several times as long as opening their profiles. So these
// accounts are created once in a process, and each story gets a copy of their profiles and mailboxes.

var preparedNames = []string{"Alice", "Bob", "Carol"}

// A preparation holds new accounts as of the start of a bubble. Nothing changes it once it is made.
type preparation struct {
	once      sync.Once
	mailboxes *clustertest.Mailboxes // nil if making it has failed
	at        time.Time
	dir       string            // has a profile for each name
	phrases   map[string]string // by name
}

var prepared = &preparation{}

func (p *preparation) make(t *testing.T) {
	var err error
	p.dir, err = os.MkdirTemp("", "prepared")
	must(t, err)
	m := mailboxes{clustertest.New()}
	p.at = time.Now()
	p.phrases = map[string]string{}
	for _, name := range preparedNames {
		cfg := config(t, m, name+"-1")
		cfg.Dir = filepath.Join(p.dir, name)
		c, words, err := client.Create(patient(t), cfg, name)
		must(t, err)
		must(t, c.Close())
		p.phrases[name] = words
	}
	if !time.Now().Equal(p.at) {
		t.Fatal("creating accounts has taken fake time, so they would lie in the future of a story")
	}
	p.mailboxes = m.Mailboxes
}

func (p *preparation) remove() {
	if p.dir != "" {
		_ = os.RemoveAll(p.dir)
	}
}

// A preparedCopy is one story's use of a preparation.
type preparedCopy struct {
	*preparation
	taken sync.Map // the names whose accounts the story has
}

// preparedCopies maps the mailboxes of each running story to its *preparedCopy.
var preparedCopies sync.Map

// play runs a story in a bubble with a copy of the mailboxes, beside other tests.
func (p *preparation) play(t *testing.T, story func(t *testing.T, m mailboxes)) {
	t.Helper()
	t.Parallel()
	p.once.Do(func() { synctest.Test(t, p.make) })
	if p.mailboxes == nil {
		t.Fatal("preparing accounts has failed in another test")
	}
	synctest.Test(t, func(t *testing.T) {
		m := mailboxes{p.mailboxes.Clone()}
		preparedCopies.Store(m, &preparedCopy{preparation: p})
		t.Cleanup(func() { preparedCopies.Delete(m) })
		story(t, m)
	})
}

// copyPrepared runs a copy of a prepared account, if there is one that creating an account now would equal.
func copyPrepared(t testing.TB, cluster home, name string) (d *device, words string, ok bool) {
	t.Helper()
	m, ok := cluster.(mailboxes)
	if !ok {
		return nil, "", false
	}
	entry, ok := preparedCopies.Load(m)
	if !ok {
		return nil, "", false
	}
	p := entry.(*preparedCopy)
	words, ok = p.phrases[name]
	if !ok || !time.Now().Equal(p.at) || !reflect.DeepEqual(m.Directory(), p.mailboxes.Directory()) {
		return nil, "", false
	}
	if _, taken := p.taken.LoadOrStore(name, true); taken {
		return nil, "", false
	}
	cfg := config(t, m, name+"-1")
	must(t, swarmtest.CopyTree(cfg.Dir, filepath.Join(p.dir, name)))
	c, err := client.Open(cfg)
	must(t, err)
	return run(t, c, cfg), words, true
}

func TestStoriesShareNothingOfThePreparedAccounts(t *testing.T) {
	for _, text := range []string{"first story", "second story"} {
		t.Run(text, func(t *testing.T) {
			inFakeTime(t, func(t *testing.T, m mailboxes) {
				alice, words := create(t, m, "Alice")
				bob, _ := create(t, m, "Bob")
				if words != prepared.phrases["Alice"] {
					t.Error("Alice was created instead of copied")
				}
				if other, _ := create(t, m, "Alice"); other.id() == alice.id() {
					t.Error("two people of one name have one account")
				}
				must(t, m.SetLimit("keep-days", 30))
				if _, words := create(t, m, "Carol"); words == prepared.phrases["Carol"] {
					t.Error("Carol was copied although the directory has changed")
				}
				alice.send(t, bob.id(), text)
				bob.message(t, text)
				time.Sleep(time.Minute)
				if all, err := bob.Messages(t.Context(), client.Filter{}); err != nil || len(all) != 1 {
					t.Errorf("Bob has %+v, %v, want only this story's message", all, err)
				}
			})
		})
	}
}
