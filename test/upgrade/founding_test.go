package upgrade

import (
	"encoding/json"
	"fmt"
	"path/filepath"
	"reflect"
	"slices"
	"testing"

	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// cluster/internal/dirservice compares the replay of these logs with the signed directory, byte for byte. This test checks
// what the upgraded cluster signs next.
func TestClustersWithoutASnapshotKeepTheirSwarmsInPlace(t *testing.T) {
	testenv.Extended(t)
	for _, name := range FoundingFixtures() {
		t.Run(filepath.Base(name), func(t *testing.T) { inFixture(t, name, checkFounding) })
	}
}

func checkFounding(w *world) {
	var recorded node.Status
	w.must(json.Unmarshal([]byte(w.text("status.json")), &recorded))
	cluster := w.start()

	// Nodes begin with the directory that they have stored. Only a new version comes from the replayed log.
	w.must(cluster.SetLimit(w.ctx(), "user-invites", 7))
	var status node.Status
	w.eventually(func() (err error) {
		status, err = cluster.Status(w.ctx(), 0)
		if err == nil && (status.Limits["user-invites"] != 7 || len(status.Moves) > 0) {
			err = fmt.Errorf("got the limits %v and the moves %q, want the new limit and no move", status.Limits, status.Moves)
		}
		return err
	})

	if got, want := placementOf(status), placementOf(recorded); !reflect.DeepEqual(got, want) {
		w.Errorf("got the placement %+v, want %+v", got, want)
	}
	if got := status.Limits["file-days"]; got != 20 {
		w.Errorf("file-days: got %d, want 20", got)
	}
	roster, err := cluster.Roster(w.ctx())
	w.must(err)
	if len(roster.Invitations) != 1 {
		w.Errorf("got the invitations %+v, want one", roster.Invitations)
	}
}

// A placement is the part of a status that says where mail is stored.
type placement struct {
	States   map[string]string // by node
	Replicas map[uint32][]string
	Slots    map[uint32][]node.SlotRange
}

func placementOf(s node.Status) placement {
	p := placement{map[string]string{}, map[uint32][]string{}, map[uint32][]node.SlotRange{}}
	for _, n := range s.Nodes {
		p.States[n.ID] = n.State
	}
	for _, swarm := range s.Swarms {
		p.Slots[swarm.ID] = swarm.Ranges
		for _, r := range swarm.Replicas {
			p.Replicas[swarm.ID] = append(p.Replicas[swarm.ID], r.Node)
		}
		slices.Sort(p.Replicas[swarm.ID])
	}
	return p
}
