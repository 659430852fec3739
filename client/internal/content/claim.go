package content

import (
	"fmt"

	"google.golang.org/protobuf/proto"

	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

// The texts about a take-over. Members who may not post can send only these, so they are part of the format.
const (
	claimFormat   = "No admin has been active for %d days, so I am taking over this group. That takes effect in 7 days, unless an admin returns."
	TakenOverText = "I have taken over this group. If you now see a second group of this name, the conversation continues there."
)

// ClaimText returns the text that announces a take-over after the admins were absent for a number of days.
func ClaimText(days uint16) string { return fmt.Sprintf(claimFormat, days) }

// IsTakeOverText reports whether a body has one of those texts, and nothing else to show.
func IsTakeOverText(body *bodyv1.Body) bool {
	var days uint16
	text := TakenOverText
	if _, err := fmt.Sscanf(body.GetText().GetText(), claimFormat, &days); err == nil {
		text = ClaimText(days)
	}
	return body.GetTakeOver() && proto.Equal(body.GetText(), &bodyv1.Text{Text: text, Automatic: true})
}
