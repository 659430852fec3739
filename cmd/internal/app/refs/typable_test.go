package refs

import (
	"slices"
	"testing"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/text/naming"
)

func TestCompletionsResolveToTheirPeer(t *testing.T) {
	id := func(n byte) ident.AccountID { return ident.AccountID{5, n} }
	all := []client.NamedPeer{
		{ID: id(1), Called: naming.Called{Nick: "bobby", Name: "Bob"}},
		{ID: id(2), Called: naming.Called{Name: "bob", Known: "mallory"}}, // bob means bobby
		{ID: id(3), Called: naming.Called{Name: "Carol", Known: "Carol"}},
		{ID: id(4)},
	}
	want := []string{"bobby", id(2).String() + "\tbob", "Carol"}
	if got := Completions(all, ""); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	if got := Completions(all, "C"); !slices.Equal(got, want[2:]) {
		t.Errorf("after C: got %q, want %q", got, want[2:])
	}
}
