package chat

import (
	"context"
	"strings"
	"testing"

	tea "charm.land/bubbletea/v2"

	"github.com/starling-swarm/starling/cmd/internal/app/refs"
	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/text/naming"
)

var marias = []ident.AccountID{{5, 7}, {5, 8}}

func (f *fake) Mentionable(context.Context, sessionapi.GroupRequest) ([]refs.Named, error) {
	return []refs.Named{{ID: bob, Called: naming.Called{Name: "Bob"}},
		{ID: carol, Called: naming.Called{Nick: "Grumpy", Name: "Carol Maria"}},
		{ID: marias[0], Called: naming.Called{Name: "Maria"}}, {ID: marias[1], Called: naming.Called{Name: "Maria"}}}, nil
}

func TestMentionsHaveOwnNamesAndTheChosenAccounts(t *testing.T) {
	d := newTester(t, busy(), Options{Conversation: team.String()}, 120, 30)
	d.press("@gru", "tab", "and @mar")
	if got, want := d.frame(), "@Maria (0507000000…)  @Maria (0508000000…)  @Grumpy"; !strings.Contains(got, want) {
		t.Errorf("got\n%s\nwant the suggestions %s", got, want)
	}
	d.press("tab", "tab", "hi", "enter")
	d.did("send @Carol Maria and @Maria hi + " + carol.String() + " + " + marias[1].String())

	// A choice ends with its mention.
	d.acct.done = nil
	d.press("@mar", "tab", "tab")
	for range len("@Maria ") {
		d.tell(tea.KeyPressMsg{Code: tea.KeyBackspace})
	}
	d.press("@mar", "tab", "enter")
	d.did("send @Maria + " + marias[0].String())
}
