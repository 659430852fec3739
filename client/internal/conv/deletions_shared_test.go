package conv

import (
	"testing"

	"github.com/starling-swarm/starling/devicesync"
	"github.com/starling-swarm/starling/internal/ident"
)

func TestSharedDeletionsOfOthersDisplaceOnlyEachOther(t *testing.T) {
	me, other := ident.AccountID{1}, ident.AccountID{2}
	all := []sharedDeletion{{devicesync.Deletion{Author: me}, "own"}, {devicesync.Deletion{Author: other}, "oldest"}}
	for range maxShared - 1 {
		all = append(all, sharedDeletion{devicesync.Deletion{Author: other}, "newer"})
	}
	id := ident.MessageID{1}
	for name, tt := range map[string]struct {
		ref  Ref
		want string
	}{
		"at the limit":    {Ref{other, id}, "oldest"},
		"below the limit": {Ref{me, id}, string(me[:]) + string(id[:])},
		"already shared":  {Ref{Author: me}, ""},
	} {
		if got, ok := subjectFor(all, tt.ref, me); got != tt.want || ok != (tt.want != "") {
			t.Errorf("%s: got %q, %v, want %q", name, got, ok, tt.want)
		}
	}
}
