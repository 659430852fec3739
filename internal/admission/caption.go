package admission

import (
	"strings"

	"github.com/starling-swarm/starling/internal/text/naming"
)

// A link's caption has the inviter's name on its first line, and each group's name in parentheses on a further one.

func (l *Link) caption() string {
	lines := []string{l.InviterName}
	for _, name := range l.GroupNames {
		lines = append(lines, "("+naming.Clean(name)+")")
	}
	return strings.Join(lines, "\n")
}

// setCaption is the inverse of caption. It needs l.Groups, so that a link cannot name fewer groups than it leads to.
func (l *Link) setCaption(caption string) {
	lines := strings.Split(caption, "\n")
	l.InviterName = naming.Clean(lines[0])
	if len(lines)-1 != len(l.Groups) {
		return
	}
	for _, line := range lines[1:] {
		name := naming.Clean(strings.TrimSuffix(strings.TrimPrefix(line, "("), ")"))
		if name == "" {
			l.GroupNames = nil
			return
		}
		l.GroupNames = append(l.GroupNames, name)
	}
}
