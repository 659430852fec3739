package model

import (
	"context"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/node"
)

// repairable has the files of a mailbox store in which a bad block must cost nothing.
var repairable = map[string]string{
	"segments": "segments/*", "tree": "mailboxes.db", "outlines": "outlines/*", "parity": "parity/*",
}

var singleNode = clusterParam(func(m *model) bool { return m.faults.none() && len(m.runningNodes()) == 1 })

// mailFiles returns the files that match a pattern in all mailbox stores of node i.
func (m *model) mailFiles(i int, pattern string) []string {
	dir := (&node.Plan{Out: m.world.Dir()}).NodeDir(i + 1)
	paths, err := filepath.Glob(filepath.Join(dir, "data", "swarms", "*", "mail", pattern))
	m.must("list files", err)
	return paths
}

// damageDisk inverts the middle block of some files while their node is down.
func damageDisk(m *model, c *call) {
	const block = 4096
	crashNode(m, c)
	for _, path := range m.mailFiles(c.number, repairable[c.choice]) {
		b, err := os.ReadFile(path)
		m.must("read "+path, err)
		start := len(b) / 2 / block * block
		for i := start; i < min(start+block, len(b)); i++ {
			b[i] ^= 0xff
		}
		m.must("damage "+path, os.WriteFile(path, b, 0o600))
	}
	m.mend()
}

// loseSegments deletes all segments of a node, which then fetches them from the others while the history goes on.
func loseSegments(m *model, c *call) {
	m.mend()
	m.pass(time.Minute)           // the other replicas finish their own repairs
	m.world.Off(m.t, time.Second) // an orderly stop writes the mail to segments
	crashNode(m, c)
	for _, path := range m.mailFiles(c.number, "segments/*") {
		m.must("remove "+path, os.Remove(path))
	}
	m.mend()
}

// destroySegments deletes all segments of the only node, and accepts the loss. For mail and files, that is a restore to
// the beginning of the history.
func destroySegments(m *model, _ *call) {
	ctx, cancel := context.WithTimeout(m.t.Context(), patience)
	defer cancel()
	i := m.runningNodes()[0]
	for range 2 { // the snapshot after a restart deletes the beginning of the log, which would repair everything
		_, err := m.world.SaveBackup(ctx)
		m.must("save backup", err)
		m.world.Off(m.t, time.Second)
	}
	m.world.Stop(m.t, i)
	dirs := m.mailFiles(i, "segments")
	for _, dir := range dirs {
		m.must("remove "+dir, os.RemoveAll(dir))
	}
	starting, stop := context.WithTimeout(ctx, 2*electionTime)
	defer stop()
	if m.world.Embedded.Restart(starting, i) == nil {
		return // the log had it all
	}
	for _, dir := range dirs {
		if id, err := strconv.Atoi(filepath.Base(filepath.Join(dir, "..", ".."))); err == nil { // not a copy that is set aside
			m.must("accept the loss", m.world.AcceptCopy(ctx, i, ident.SwarmID(id)))
		}
	}
	m.world.WaitReady(m.t)
	m.noteRollback(m.devices()[0].born)
}
