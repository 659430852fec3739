package history

import (
	"golang.org/x/crypto/cryptobyte"

	"github.com/starling-swarm/starling/internal/ident"
)

// GroupName is a name that counts only in the conversation of one group.
type GroupName struct {
	Account ident.AccountID
	Group   ident.GroupID
	Passed  bool // an admin has stated it; otherwise the member has
	Name    string
}

// GroupName adds n and reports whether it fits.
func (p *Packer) GroupName(n *GroupName) bool {
	var b cryptobyte.Builder
	b.AddBytes(n.Account[:])
	b.AddBytes(n.Group[:])
	if n.Passed {
		b.AddUint8(1)
	} else {
		b.AddUint8(0)
	}
	b.AddBytes([]byte(n.Name))
	return p.add(kindGroupName, b.BytesOrPanic())
}

func (n *GroupName) decode(s cryptobyte.String) bool {
	var passed uint8
	if !s.CopyBytes(n.Account[:]) || !s.CopyBytes(n.Group[:]) || !s.ReadUint8(&passed) || passed > 1 || len(s) > maxName {
		return false
	}
	n.Passed, n.Name = passed == 1, string(s)
	return true
}
