package content

import (
	"testing"

	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

func TestTakeOverHasOnlyItsOwnWords(t *testing.T) {
	const lastRelease = "No admin has been active for 97 days, so I am taking over this group. " +
		"That takes effect in 7 days, unless an admin returns."
	for text, want := range map[string]bool{
		lastRelease: true, ClaimText(60): true, TakenOverText: true,
		"": false, ClaimText(60) + " Pay here.": false, "Pay here. " + TakenOverText: false,
	} {
		body := &bodyv1.Body{Kind: &bodyv1.Body_Text{Text: &bodyv1.Text{Text: text, Automatic: true}}, TakeOver: true}
		if got := IsTakeOverText(body); got != want {
			t.Errorf("%q: got %v, want %v", text, got, want)
		}
	}
}
