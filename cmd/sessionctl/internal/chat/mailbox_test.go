package chat

import (
	"context"
	"slices"
	"testing"

	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
	"github.com/starling-swarm/starling/cmd/internal/app/view"
)

type withMailbox struct {
	*fake
	full bool
}

func (f withMailbox) ShowGroup(ctx context.Context, r sessionapi.GroupRequest) (view.Group, error) {
	g, err := f.fake.ShowGroup(ctx, r)
	g.Full = f.full
	return g, err
}

func TestOnlyAFullMailboxCanBeClearedFromTheMenu(t *testing.T) {
	for _, full := range []bool{false, true} {
		rows, err := New(t.Context(), withMailbox{busy(), full}, Options{}).groupRows(team.String())
		offered := slices.ContainsFunc(rows, func(r row) bool { return r.left == "Clear the mailbox" })
		if err != nil || offered != full {
			t.Errorf("offered: got %v, %v, want %v", offered, err, full)
		}
	}
}
