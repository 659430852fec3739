package backup

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/starling-swarm/starling/internal/ident"
)

// Dated describes a backup in a directory of daily ones. All of it is in the file's name, because the job that deletes
// old backups cannot decrypt them.
type Dated struct {
	Cluster ident.ClusterID
	SavedAt time.Time
	After   Losses
	Warned  bool // it was saved with a warning, so it replaces no other
}

// Losses identifies the losses of data that a cluster had reported. Two backups differ in it if there was one between them.
type Losses struct {
	Count int   // as in the directory
	Last  int64 // of a restore, or a report of the saving node; Unix seconds, 0 if unknown
	Peer  int64 // the same of a report of another node
}

// maxPeerLosses is the most backups that stay only because another node has reported a loss. That node may be lying.
const maxPeerLosses = 7

// trusted returns l without the reports of other nodes.
func (l Losses) trusted() Losses { return Losses{Count: l.Count, Last: l.Last} }

const nameTime = "2006-01-02T150405.000Z"

var datedName = regexp.MustCompile(`^starling-[0-9a-f]+-([^Z]+Z)(?:-loss(\d+)\.(\d+)\.(\d+))?(-warned)?\.backup$`)

// Name returns the name of the file. Those of one cluster sort by time.
func (d Dated) Name() string {
	name := fmt.Sprintf("starling-%x-%s", d.Cluster[:8], d.SavedAt.UTC().Format(nameTime))
	if d.After != (Losses{}) {
		name += fmt.Sprintf("-loss%d.%d.%d", d.After.Count, d.After.Last, d.After.Peer)
	}
	if d.Warned {
		name += "-warned"
	}
	return name + ".backup"
}

// ParseName reverses Dated.Name. It reports false for any other name, and for the backups of other clusters.
func ParseName(cluster ident.ClusterID, name string) (Dated, bool) {
	m := datedName.FindStringSubmatch(name)
	if m == nil {
		return Dated{}, false
	}
	// After an error, d has another name.
	d := Dated{Cluster: cluster, Warned: m[5] != ""}
	d.SavedAt, _ = time.Parse(nameTime, m[1])
	d.After.Count, _ = strconv.Atoi(m[2])
	d.After.Last, _ = strconv.ParseInt(m[3], 10, 64)
	d.After.Peer, _ = strconv.ParseInt(m[4], 10, 64)
	return d, d.Name() == name
}

// Replaced returns those of the other backups that newest makes unnecessary, if keep good ones are to stay. The last one
// before each loss stays besides, but only for the newest maxPeerLosses of those that only other nodes report. So do those
// with a later date, which a wrong clock may have given to either.
func Replaced(others []Dated, newest Dated, keep int) (replaced []Dated) {
	if newest.Warned {
		return nil
	}
	others = slices.Clone(others)
	slices.SortFunc(others, func(a, b Dated) int { return strings.Compare(b.Name(), a.Name()) })
	good, forPeers := 1, 0
	next, nextGood := newest, newest
	for _, d := range others {
		if !d.SavedAt.Before(newest.SavedAt) {
			continue
		}
		later := nextGood.After
		if d.Warned {
			later = next.After
		}
		switch {
		case good < keep || d.After.trusted() != later.trusted():
		case d.After != later && forPeers < maxPeerLosses:
			forPeers++
		default:
			replaced = append(replaced, d)
		}
		next = d
		if !d.Warned {
			nextGood = d
			good++
		}
	}
	return replaced
}
