package rebase

import "github.com/starling-swarm/starling/client/internal/groupchat/member"

// Tasks returns the tasks that this package runs.
func (c *Rebaser) Tasks() member.Tasks {
	return member.Tasks{
		member.TaskCompare: c.compareLogs,
		member.TaskRedo:    c.redo,
	}
}
