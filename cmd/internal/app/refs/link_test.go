package refs

import (
	"testing"

	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/private"
)

func TestLinkIsFoundInASentence(t *testing.T) {
	group := groups.NewLink(private.KeyOf([32]byte{1}), [16]byte{2}).Text()
	contact := "starling:" + ident.AccountID{5, 1}.String()
	for _, link := range []string{group, contact} {
		for _, text := range []string{
			link,
			"Hi! Join us on Starling: " + link + " and say hello.",
			"See https://example.org, then open (" + link + ").",
			"> link:" + link[:30] + "\r\n> " + link[30:] + "\r\n> Yours, Ann",
			"„" + link + "“ 🙂",
		} {
			if got := LinkIn(text); got != link {
				t.Errorf("%q: got %q, want %q", text, got, link)
			}
		}
	}
	if got := LinkIn(" " + group[:40] + "\n"); got != group[:40] {
		t.Errorf("a link that is cut off: got %q, want it unchanged", got)
	}
}
