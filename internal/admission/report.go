package admission

import "github.com/starling-swarm/starling/internal/unixms"

// Limits of a report.
const (
	MaxProblems    = 32
	MaxProblemText = 1_000 // bytes of each of a problem's texts
)

// A Report is the state of a cluster, as one node tells it to a steward.
type Report struct {
	Problems       []Problem
	Nodes, NodesUp int
	Users          int
	FreeBytes      *uint64     // on the disk that has the least; nil: not known
	LastBackup     unixms.Time // 0: none is known
	OrdersLeft     int
}

// A Problem is something that needs the admin's attention, with the command that leads to its remedy.
type Problem struct{ What, Try string }
