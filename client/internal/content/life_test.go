package content

import (
	"testing"

	"google.golang.org/protobuf/proto"

	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

func TestLifetimeFitsTheContent(t *testing.T) {
	text := &bodyv1.Body_Text{Text: &bodyv1.Text{Text: "x"}}
	timer := func(mode bodyv1.Timer_Mode, seconds uint32) *bodyv1.Timer {
		return &bodyv1.Timer{Mode: mode, Seconds: seconds}
	}
	const hour, week = 3600, 7 * 24 * 3600
	for name, c := range map[string]struct {
		body *bodyv1.Body
		want uint32
	}{
		"text":    {&bodyv1.Body{Kind: text}, 2 * week},
		"typing":  {&bodyv1.Body{Kind: &bodyv1.Body_Typing{Typing: &bodyv1.Typing{}}}, 60},
		"receipt": {&bodyv1.Body{Kind: &bodyv1.Body_Receipt{Receipt: &bodyv1.Receipt{}}}, 2 * week},
		"gone an hour after it is sent": {&bodyv1.Body{Kind: text,
			Expire: timer(bodyv1.Timer_MODE_AFTER_SEND, hour)}, hour + 60},
		"gone an hour after it is read": {&bodyv1.Body{Kind: text,
			Expire: timer(bodyv1.Timer_MODE_AFTER_READ, hour)}, 2 * week},
		"gone after a year": {&bodyv1.Body{Kind: text,
			Expire: timer(bodyv1.Timer_MODE_AFTER_SEND, 52*week)}, 2 * week},
		"gone after all seconds there are": {&bodyv1.Body{Kind: text,
			Expire: timer(bodyv1.Timer_MODE_AFTER_SEND, 1<<32-1)}, 2 * week},
	} {
		b, err := proto.Marshal(c.body)
		if err != nil {
			t.Fatal(err)
		}
		if got := Life(b, ShortestTTL); got != c.want {
			t.Errorf("%s: got a life of %d s, want %d", name, got, c.want)
		}
	}
}
