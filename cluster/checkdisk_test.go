package cluster

import (
	"bytes"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/starling-swarm/starling/cluster/internal/supervisor"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// harm flips bits in the rows of a file of mailboxes.
func harm(t *testing.T, path string) {
	t.Helper()
	b, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	f, err := os.OpenFile(path, os.O_WRONLY, 0) // in place, as a disk would
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	for at := 2*os.Getpagesize() + 100; at < len(bytes.TrimRight(b, "\x00")); at += 500 {
		if _, err := f.WriteAt([]byte{b[at] ^ 4}, int64(at)); err != nil {
			t.Fatal(err)
		}
	}
}

func TestCheckOfADiskFindsAndHealsDamage(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	testenv.Bubble(t, func(t *testing.T) {
		c := startCluster(t, 3, 3)
		m := newMailbox("alice")
		m.genesis(t, c.nodes[0].node)
		seqs := make(map[int]envelope.Seq)
		for i := range 20 {
			seqs[i] = m.send(t, c.nodes[0].node, i)
		}
		hurt := c.nodes[2]
		if err := hurt.leave(); err != nil { // which writes down what waits
			t.Fatal(err)
		}
		d, _ := c.nodes[0].node.Directory()
		w, _ := d.SwarmOf(m.id)
		mail := filepath.Join("swarms", w.ID.String(), "mail")
		file := filepath.Join(hurt.cfg.Dir, mail, "mailboxes.db")
		check := func(f func(report func(Checked)) error, damaged string) {
			t.Helper()
			parts := 0
			err := f(func(c Checked) {
				if c.Done {
					parts++
				}
				if (c.Damage != "") != (c.Part == damaged) {
					t.Errorf("part %s: got damage %q, want it in %q", c.Part, c.Damage, damaged)
				}
			})
			if err != nil || parts < 5 {
				t.Errorf("got %d parts (%v), want a log and snapshots for each replica, and mailboxes", parts,
					err)
			}
		}
		stopped := func(report func(Checked)) error { return CheckDir(t.Context(), hurt.cfg.Dir, report) }
		running := func(report func(Checked)) error { return hurt.node.CheckDisk(t.Context(), report) }
		check(stopped, "")
		sound, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		harm(t, file)
		check(stopped, mail)
		if err := os.WriteFile(file, sound, 0o600); err != nil {
			t.Fatal(err)
		}

		hurt.start()
		c.waitReady()
		check(running, "")
		harm(t, file)
		check(running, mail)
		c.waitReady()
		checkAll(t, m.fetch(t, hurt.node, seqs[19]), seqs)
	})
}

func TestNodeIsNotReadyFromTheMomentThatAReplicaFails(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	testenv.Bubble(t, func(t *testing.T) {
		c := startCluster(t, 1, 1)
		n := c.nodes[0].node
		n.swarms.Replicas()[0].Fail(fault.New(fault.Corrupt, "read log", "an entry is damaged"))
		if err := n.Ready(); !errors.Is(err, fault.Unavailable) {
			t.Errorf("got %v, want unavailable", err)
		}
		c.waitReady()
	})
}

func TestDiskIsCheckedOnceAWeek(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	testenv.Bubble(t, func(t *testing.T) {
		c := startCluster(t, 1, 1)
		n := c.nodes[0]
		path := filepath.Join(n.cfg.Dir, supervisor.ChecksFile)
		read := func() (last map[string]time.Time) {
			b, err := os.ReadFile(path)
			if err != nil || json.Unmarshal(b, &last) != nil {
				return nil
			}
			return last
		}
		for len(read()) < len(n.node.parts()) && t.Context().Err() == nil {
			time.Sleep(10 * time.Millisecond)
		}
		n.crash()
		due, recent := read(), time.Now().Add(-time.Hour).Truncate(time.Second)
		for part := range due {
			due[part] = recent
			if strings.HasSuffix(part, "mail") {
				due[part] = recent.Add(-supervisor.CheckInterval)
			}
		}
		b, err := json.Marshal(due)
		if err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, b, 0o600); err != nil {
			t.Fatal(err)
		}
		n.start()
		c.waitReady()
		for again := 0; again == 0 && t.Context().Err() == nil; time.Sleep(10 * time.Millisecond) {
			for part, at := range read() {
				if at.Equal(due[part]) {
					continue
				}
				again++
				if !strings.HasSuffix(part, "mail") {
					t.Errorf("%s was read again after an hour", part)
				}
			}
		}
	})
}
