package stories

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"maps"
	"math/rand/v2"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/testkit/swarmtest"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// nodeFiles has each kind of file in a node's directory, and the directories that a move can leave behind. A harm hits
// all files that match.
var nodeFiles = map[string]string{
	"key": "node.key", "secret": "cluster.secret", "cluster file": "cluster.json", "last run": "node.key.ran",
	"owner": "data/node.json", "replicas": "data/replicas.bin", "view": "data/directory.bin", "roster": "data/roster.bin",
	"onion keys": "data/onion/onion-keys", "replay tags": "data/onion/replay/*",
	"caches": "data/[cp][he]e*s.json", "reserve": "data/reserve",

	"directory log": "data/directory/log/*.wal", "directory votes": "data/directory/log/wal-meta.db",
	"directory commit": "data/directory/committed", "directory snapshots": "data/directory/snapshots/*",

	"log": "data/swarms/*/raft/log/*.wal", "votes": "data/swarms/*/raft/log/wal-meta.db",
	"commit": "data/swarms/*/raft/committed", "snapshots": "data/swarms/*/raft/snapshots/*",
	"tree": "data/swarms/*/mail/mailboxes.db", "outlines": "data/swarms/*/mail/outlines/*",
	"segments": "data/swarms/*/mail/segments/*", "parity": "data/swarms/*/mail/parity/*",

	"all mail": "data/swarms/*/mail", "all raft": "data/swarms/*/raft", "all swarms": "data/swarms",
	"all directory": "data/directory", "all data": "data",
}

// notOnTheTable matches the files that a running node does not depend on, or that have no contents.
var notOnTheTable = []string{"swarmd.yaml", "admin.key", "data/lock"}

// A file that is "put back" returns only where the node has created none, as with mv -n.
var harms = []string{"flipped", "zeroed", "truncated", "missing", "put back", "copied over"}

func TestEveryDamageEndsWorkingOrWithARemedy(t *testing.T) {
	testenv.Extended(t)
	t.Parallel()
	for nodes := 1; nodes <= 3; nodes++ {
		for _, kind := range slices.Sorted(maps.Keys(nodeFiles)) {
			for i, harm := range harms {
				if strings.HasPrefix(kind, "all ") && i < slices.Index(harms, "missing") {
					continue
				}
				t.Run(fmt.Sprintf("%d %s %s", nodes, kind, harm), func(t *testing.T) {
					testenv.LongExcept(t, "1_segments_put_back", "1_segments_missing", "1_segments_zeroed",
						"1_log_flipped", "2_segments_truncated", "2_all_data_missing", "3_tree_zeroed")
					swarmtest.Bubble(t, node.EmbeddedConfig{Nodes: 1, InviteOnly: true}, func(t *testing.T, w *swarmtest.World) {
						a := prepareAccident(t, w, nodes)
						a.strike(t, nodeFiles[kind], harm)
						remedies := a.followRemedies(t)
						t.Logf("remedies: %q", remedies)
						if len(remedies) > 0 && !mayNeedOperator(nodes, kind, harm) {
							t.Errorf("got remedies %q, want none", remedies)
						}
						a.judge(t, nodes == 1 && (harm == "missing" || harm == "truncated" || kind == "log"))
					})
				})
			}
		}
	}
}

// mayNeedOperator is the table of docs/host/damage.md.
func mayNeedOperator(nodes int, kind, harm string) bool {
	switch {
	case harm == "put back" || harm == "copied over":
		return false
	case slices.Contains([]string{"key", "secret", "cluster file", "owner"}, kind):
		return true
	case nodes == 2 && (kind == "log" || kind == "votes" || kind == "snapshots"):
		return harm == "missing" || harm == "truncated"
	case kind == "segments":
		return nodes == 1 && (harm == "missing" || harm == "truncated")
	}
	return nodes < 3 && (strings.HasPrefix(kind, "all ") || strings.HasPrefix(kind, "directory ") ||
		slices.Contains([]string{"log", "votes", "snapshots"}, kind))
}

// accident is a cluster whose first node gets damaged, while mail and files wait for Bob.
type accident struct {
	w                 *swarmtest.World
	alice, bob, carol *device
	aliceID, bobID    ident.AccountID
	group             ident.GroupID
	backup            []byte

	dir, saved string // of the node, and of the harmed files as they were
	exit       error  // of the node, if it does not run
}

const photoSize = 150_000

func prepareAccident(t *testing.T, w *swarmtest.World, nodes int) *accident {
	w.Honest = false // a node that has lost data looks like one that hides it
	grow(t, w, nodes, pause)
	a := &accident{w: w, alice: invited(t, w, "alice"), bob: invited(t, w, "bob"), carol: invited(t, w, "carol"),
		dir: filepath.Dir(nodeConfig(t, w, 0).IdentityFile), saved: t.TempDir()}
	a.aliceID, a.bobID = a.alice.id(), a.bob.id()
	a.bob.knows(t, a.alice)
	a.carol.knows(t, a.alice)
	a.group = a.alice.founds(t, a.bob)
	quit(t, a.bob, a.carol)
	a.alice.stored(t, a.alice.sends(t, a.bobID, "old", noise(1, photoSize)))
	a.alice.stored(t, a.alice.writes(t, a.group, "to the group"))
	quit(t, a.alice)
	// A backup takes snapshots, and those after a restart delete the beginning of the logs.
	for range 2 {
		var err error
		a.backup, err = w.SaveBackup(patient(t))
		must(t, "back up", err)
		w.Off(t, time.Second)
	}
	if nodes < 3 {
		time.Sleep(80 * time.Minute) // until the only signer takes a snapshot
	}
	a.alice.reopen(t)
	a.alice.stored(t, a.alice.sends(t, a.bobID, "new", noise(2, photoSize)))
	quit(t, a.alice)
	return a
}

// strike stops or kills the node, harms its files and starts it.
func (a *accident) strike(t *testing.T, pattern, harm string) {
	random := rand.New(rand.NewPCG(testenv.Rand(t).Uint64(), uint64(crc32.ChecksumIEEE([]byte(t.Name())))))
	if random.IntN(2) == 0 {
		a.w.Crash(t, 0)
	} else {
		a.w.Stop(t, 0)
	}
	a.wantOnlyKnownFiles(t)
	names, _ := fs.Glob(os.DirFS(a.dir), pattern)
	if len(names) == 0 {
		t.Fatalf("no file matches %s", pattern)
	}
	for _, name := range names {
		path, saved := filepath.Join(a.dir, name), filepath.Join(a.saved, name)
		must(t, "move", errors.Join(os.MkdirAll(filepath.Dir(saved), 0o700), os.Rename(path, saved)))
		b, _ := os.ReadFile(saved) // a directory is only moved
		at := random.IntN(max(len(bytes.TrimRight(b, "\x00")), 1))
		switch harm {
		case "flipped":
			b[at] ^= 1 // after which most text still parses
		case "zeroed":
			at &^= 4095
			clear(b[at:min(at+4096, len(b))])
		case "truncated":
			b = b[:at]
		default:
			continue
		}
		must(t, "harm", os.WriteFile(path, b, 0o600))
	}
	a.start(t)
	if harm == "put back" || harm == "copied over" {
		a.restart(t, func() { a.putBack(t, harm == "copied over") })
	}
}

// wantOnlyKnownFiles fails for a kind of file that the table lacks.
func (a *accident) wantOnlyKnownFiles(t *testing.T) {
	patterns := slices.AppendSeq(slices.Clone(notOnTheTable), maps.Values(nodeFiles))
	must(t, "list files", fs.WalkDir(os.DirFS(a.dir), ".", func(name string, e fs.DirEntry, err error) error {
		if err == nil && !e.IsDir() && !slices.ContainsFunc(patterns, func(pattern string) bool {
			matches, _ := path.Match(pattern, name)
			return matches
		}) {
			t.Errorf("add %s to nodeFiles", name)
		}
		return err
	}))
}

func (a *accident) start(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	a.exit = a.w.Embedded.Restart(ctx, 0)
	time.Sleep(15 * time.Second)
}

func (a *accident) restart(t *testing.T, meanwhile func()) {
	if a.w.Nodes()[0].Running {
		a.w.Stop(t, 0)
	}
	meanwhile()
	a.start(t)
}

func (a *accident) putBack(t *testing.T, overwrite bool) {
	must(t, "put back", fs.WalkDir(os.DirFS(a.saved), ".", func(name string, e fs.DirEntry, err error) error {
		to := filepath.Join(a.dir, name)
		if err != nil || e.IsDir() {
			return errors.Join(err, os.MkdirAll(to, 0o700))
		}
		if _, err := os.Stat(to); err == nil && !overwrite {
			return nil
		}
		return os.Rename(filepath.Join(a.saved, name), to)
	}))
}

// complaints returns the error with which the node has exited, or its problems other than reports of a loss.
func (a *accident) complaints(t *testing.T) (text string) {
	if !a.w.Nodes()[0].Running {
		return fmt.Sprint("exit: ", a.exit)
	}
	s, err := a.w.Status(t.Context(), 0)
	must(t, "status", err)
	for _, p := range s.Problems {
		if !strings.Contains(p.What, "to dismiss this") {
			text += p.What + "; try: " + p.Try + "\n"
		}
	}
	return text + s.NotReady
}

var acceptCommand = regexp.MustCompile(`swarmd swarm accept (\d+)`)

// followRemedies does as the node's messages say until it has no complaint. The operator has a backup and a copy of the
// keys, but none of the harmed data.
func (a *accident) followRemedies(t *testing.T) (done []string) {
	for range 8 {
		text := a.complaints(t)
		t.Log(text)
		says := func(s string) bool { return strings.Contains(text, s) }
		switch swarm := acceptCommand.FindStringSubmatch(text); {
		case text == "":
			return done
		case says("if node.json is damaged, delete it") && exists(filepath.Join(a.saved, "data", "node.json")):
			done = append(done, "delete node.json")
			a.restart(t, func() { must(t, "delete", os.Remove(filepath.Join(a.dir, "data", "node.json"))) })
		case says("restore it from a backup") && !exists(filepath.Join(a.saved, "data")):
			done = append(done, "restore the file")
			a.restart(t, func() { a.putBack(t, true) })
		case says("swarmd recover-directory"):
			done = append(done, "recover-directory")
			must(t, "recover", a.w.ChangeSigners(patient(t), 0, node.SignerChange{Recover: true}))
		case swarm != nil:
			done = append(done, swarm[0])
			id, _ := strconv.Atoi(swarm[1])
			err := a.w.AcceptCopy(patient(t), len(a.w.Nodes())-1, ident.SwarmID(id))
			if !strings.Contains(fmt.Sprint(err), "swarmd backup restore") {
				must(t, "accept", err)
				break
			}
			fallthrough
		case says("swarmd backup restore"):
			done = append(done, "backup restore")
			a.w.Restore(t, a.backup, a.w.NodeHost(0))
		}
		time.Sleep(30 * time.Second)
	}
	t.Fatalf("after the remedies %q:\n%s", done, a.complaints(t))
	return nil
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

// judge tries what users do. Only if data may be destroyed does the sender come online first, to store it again.
func (a *accident) judge(t *testing.T, destroyed bool) {
	w := a.w
	if problems := statusProblems(t, w, 0); problems != "" && !destroyed {
		t.Errorf("got a loss: %s", problems)
	}
	if roster, err := w.Roster(patient(t)); err != nil || roster.Admitted() != 3 {
		t.Fatalf("got roster %+v, %v, want three users", roster, err)
	}
	must(t, "change the directory", w.SetLimit(patient(t), "keep-days", 100))
	if len(w.Nodes()) == 3 {
		w.Stop(t, 1) // so that the harmed node counts
		time.Sleep(10 * time.Second)
	}
	if destroyed {
		a.alice.reopen(t)
		time.Sleep(5 * time.Minute)
	}
	a.bob.reopen(t)
	time.Sleep(5 * time.Minute)
	waiting := map[string][]byte{"old": noise(1, photoSize), "new": noise(2, photoSize), "to the group": nil}
	for len(waiting) > 0 {
		m := a.bob.next(t, fmt.Sprint(slices.Collect(maps.Keys(waiting))), func(e client.Event) bool {
			return e.Kind == client.EventMessage
		}).Message
		if file := waiting[m.Text]; file != nil {
			a.bob.savesOf(t, *m, m.Text, file)
		}
		delete(waiting, m.Text)
	}

	carol := &device{cfg: config(t, w, "carol's new phone")}
	var err error
	carol.Client, _, err = client.Restore(patient(t), carol.cfg, a.carol.words, client.RestoreOptions{NoWait: true})
	must(t, "restore by phrase", err)
	carol.run(t)
	if contacts, err := carol.Contacts(t.Context()); err != nil || len(contacts) != 1 {
		t.Errorf("the restored account has contacts %v, %v, want Alice", contacts, err)
	}

	dave := invited(t, w, "dave")
	dave.stored(t, dave.writes(t, a.aliceID, "from a stranger"))
	if !destroyed {
		a.alice.reopen(t)
	}
	a.alice.gets(t, "from a stranger")
	dave.knows(t, a.alice)
	must(t, "add", a.alice.Group(a.group).Add(patient(t), 0, dave.id()))
	dave.sees(t, a.group, "in", joined(3))
	dave.writes(t, a.group, "hello")
	a.bob.gets(t, "hello")
}
