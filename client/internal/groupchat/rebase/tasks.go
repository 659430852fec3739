package rebase

import "github.com/starling-swarm/starling/client/internal/groupchat/member"

// markerRefused postpones the next replay of a group's commits until it is due.
var markerRefused = &member.Task[member.None]{Kind: "refused", NeedsKeys: true}

// Tasks returns the tasks that this package runs.
func (c *Rebaser) Tasks() member.Tasks {
	return member.Tasks{
		member.TaskCompare: c.compareLogs,
		member.TaskRedo:    c.redo,
		markerRefused:      nil,
	}
}
