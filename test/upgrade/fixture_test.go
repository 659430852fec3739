package upgrade

import (
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"filippo.io/age"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

func TestFixturesOpenWholeAndPeopleTalkOn(t *testing.T) {
	testenv.Extended(t)
	for _, name := range Fixtures() {
		if name != FirstRelease {
			t.Run(name, func(t *testing.T) { inFixture(t, name, talkOn) })
		}
	}
}

// The oldest fixture passes through every migration, so it stands for the others in a plain go test.
func TestOldestFixtureOpensWholeAndPeopleTalkOn(t *testing.T) { inFixture(t, FirstRelease, talkOn) }

func TestFixtureKeepsItsContactChanges(t *testing.T) {
	inFixture(t, FourthRelease, func(w *world) {
		alice, dave := w.open("alice"), w.open("dave")
		for c, peer := range map[*client.Client]*client.Client{alice: dave, dave: alice} {
			got, err := c.Conversation(peer.Account().ID).ContactChanges(w.ctx())
			w.must(err)
			if len(got) != 1 || got[0].By != dave.Account().ID || got[0].Timer == nil ||
				got[0].Timer.After != 7*24*time.Hour {
				w.Errorf("%s: got the changes %+v, want Dave's timer of 7 days", c.Account().Name, got)
			}
		}
	})
}

// Alice's first device sent the laptop its history. Dave has one device.
func TestFixtureKeepsItsHistorySenders(t *testing.T) {
	inFixture(t, FourthRelease, func(w *world) {
		versions := map[string]string{}
		for _, name := range []string{"alice", "laptop", "dave"} {
			status, err := w.open(name).SyncStatus(w.ctx())
			w.must(err)
			for _, doc := range status.Documents {
				if doc.Name == "histories" {
					versions[name] = doc.Version
				}
			}
		}
		if versions["alice"] == "" || versions["laptop"] != versions["alice"] || versions["dave"] != "" {
			w.Errorf("got the document versions %q, want the same one on Alice's devices and none on Dave's", versions)
		}
	})
}

func talkOn(w *world) {
	if w.has("dave.age") {
		w.importExport("dave")
	}
	people := map[string]*client.Client{}
	for _, name := range []string{"alice", "laptop", "bob", "tablet", "carol", "dave"} {
		people[name] = w.open(name)
		w.hasRecordedMessages(name, people[name])
	}
	cluster := w.start()
	for _, c := range people {
		w.run(c)
	}
	get := func(text string, names ...string) {
		w.Helper()
		for _, name := range names {
			w.getsOnce(name, people[name], text)
		}
	}
	alice, laptop, bob, carol, dave := people["alice"], people["laptop"], people["bob"], people["carol"],
		people["dave"]

	get("waiting", "bob", "tablet", "laptop")
	get("waiting in the team", "bob", "tablet", "laptop")
	get("from a stranger", "carol")
	get("queued", "bob", "tablet", "laptop")
	get("queued in the team", "bob", "tablet", "laptop")
	for _, c := range []*client.Client{alice, bob} {
		devices, err := c.Devices(w.ctx())
		w.must(err)
		if len(devices.Devices) != 2 {
			w.Errorf("got devices %+v, want two", devices.Devices)
		}
	}

	// These invitations were waiting on the nodes.
	team, crew, chess := w.joined(dave, "team"), w.joined(carol, "crew"), w.joined(carol, "chess")
	_, err := carol.JoinGroup(w.ctx(), w.text("team.link"))
	w.must(err)
	_, err = dave.JoinGroup(w.ctx(), w.text("chess.link"))
	w.must(err)
	w.joined(carol, "team")
	w.joined(dave, "chess")
	send := func(c *client.Client, to ident.Peer, text string) string {
		w.Helper()
		_, err := c.Send(w.ctx(), to, client.Outgoing{Text: text})
		w.must(err)
		return text
	}
	get(send(bob, alice.Account().ID, "upgraded"), "alice", "laptop", "tablet")
	get(send(dave, team, "upgraded in the team"), "alice", "laptop", "bob", "tablet", "carol")
	get(send(carol, crew, "upgraded in the crew"), "alice", "laptop", "bob", "tablet")
	get(send(dave, chess, "upgraded in chess"), "alice", "laptop", "carol")

	// A new device and a new member read a log that begins with the earlier release's commits.
	people["phone"] = w.link(alice, "alice")
	get("typo", "phone")
	w.joined(people["phone"], "team")
	w.must(laptop.Group(crew).Add(w.ctx(), 0, dave.Account().ID))
	w.joined(dave, "crew")
	w.must(alice.Group(team).Remove(w.ctx(), carol.Account().ID))
	get(send(people["phone"], team, "after a removal"), "alice", "bob", "dave")
	if w.has("numbers.txt") {
		w.opensFile(people["tablet"])
	}

	w.eventually(func() error {
		s, err := cluster.Status(w.ctx(), 0)
		kept, _ := filepath.Glob(w.path("cluster", "*", "data", "*upgrade"))
		if err == nil && (len(s.Problems) > 0 || len(kept) > 0) {
			err = fmt.Errorf("got problems %+v and old files %v, want neither", s.Problems, kept)
		}
		return err
	})
	damaged, _ := filepath.Glob(w.path("cluster", "*", "data", "swarms", "*", "*", "*damaged*"))
	aside, _ := filepath.Glob(w.path("cluster", "*", "data", "*", "*damaged*"))
	if len(damaged)+len(aside) > 0 || strings.Contains(w.logged(), "damaged") {
		w.Errorf("intact data was taken for damaged: %v %v", damaged, aside)
	}
	for name, c := range people {
		groups, err := c.Groups(w.ctx())
		w.must(err)
		for _, g := range groups {
			if g.Warning != "" {
				w.Errorf("%s: group %s has the warning %q", name, g.Name, g.Warning)
			}
		}
	}
}

func (w *world) logged() string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.logs.String()
}

// hasRecordedMessages compares a profile with what its own release printed for it.
func (w *world) hasRecordedMessages(name string, c *client.Client) {
	w.Helper()
	all, err := c.Messages(w.ctx(), client.Filter{})
	w.must(err)
	for line := range strings.Lines(w.text("expected/" + name + ".jsonl")) {
		var want struct {
			ID, Conversation, From, Text string
			Edited                       bool
			Reactions                    []json.RawMessage
		}
		w.must(json.Unmarshal([]byte(line), &want))
		if !slices.ContainsFunc(all, func(m client.Message) bool {
			return m.ID.String() == want.ID && m.Conversation == want.Conversation &&
				m.From.String() == want.From && m.Edited == want.Edited &&
				len(m.Reactions) == len(want.Reactions) && (m.Text == want.Text || m.Notice != nil)
		}) {
			w.Errorf("%s lacks %s", name, line)
		}
	}
}

func (w *world) getsOnce(name string, c *client.Client, text string) {
	w.Helper()
	w.eventually(func() error {
		all, err := c.Messages(w.Context(), client.Filter{})
		w.must(err)
		if n := len(slices.DeleteFunc(all, func(m client.Message) bool { return m.Text != text })); n != 1 {
			return fmt.Errorf("%s has %q %d times, want once", name, text, n)
		}
		return nil
	})
}

// joined waits until a device is a member of a group.
func (w *world) joined(c *client.Client, name string) (id ident.GroupID) {
	w.Helper()
	w.eventually(func() error {
		groups, err := c.Groups(w.Context())
		w.must(err)
		for _, g := range groups {
			id = g.ID
			if g.Name == name && g.Role != "" {
				return nil
			}
		}
		return fmt.Errorf("%s is no member of %s: %+v", c.Account().Name, name, groups)
	})
	return id
}

// link adds a device to an account with its recovery phrase.
func (w *world) link(old *client.Client, account string) *client.Client {
	w.Helper()
	cfg := w.config("new")
	var err error
	cfg.Cluster, err = client.ParseClusterFile([]byte(w.text("cluster/cluster.json")))
	w.must(err)
	c, _, err := client.Restore(w.ctx(), cfg, w.text(account+".words"), client.RestoreOptions{
		OnPending: func(code string, _ ident.DeviceID) {
			w.eventually(func() error {
				_, err := old.ApproveDevice(w.Context(), code)
				return err
			})
		}})
	w.must(err)
	w.Cleanup(func() { w.must(c.Close()) })
	w.run(c)
	return c
}

// importExport replaces a profile with its recorded export.
func (w *world) importExport(profile string) {
	w.Helper()
	f, err := os.Open(w.path(profile + ".age"))
	w.must(err)
	defer f.Close()
	id, err := age.NewScryptIdentity(w.text("password"))
	w.must(err)
	r, err := age.Decrypt(f, id)
	w.must(err)
	dir := w.config(profile).Dir
	w.must(os.RemoveAll(dir))
	w.must(client.Import(dir, r))
}

func (w *world) opensFile(c *client.Client) {
	w.Helper()
	w.getsOnce("tablet", c, "a file")
	found, err := c.Search(w.ctx(), client.Search{Text: "a file"})
	w.must(err)
	r, err := c.OpenAttachment(w.ctx(), found[0].Attachments[0])
	w.must(err)
	defer r.Close()
	got, err := io.ReadAll(r)
	w.must(err)
	if strings.TrimSpace(string(got)) != w.text("numbers.txt") {
		w.Errorf("got a file of %d bytes that is not the one sent", len(got))
	}
}
