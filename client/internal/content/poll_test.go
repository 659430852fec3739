package content

import (
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/starling-swarm/starling/internal/ident"
	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

var yesOrNo = Poll{Question: "Agreed?", Options: []string{"Yes", "No"}}

func closedPoll(p Poll, voters int, choices uint32) *bodyv1.Text {
	t := &bodyv1.Text{Text: p.Text(), Poll: p.Body()}
	t.Poll.Closed = true
	for i := range voters {
		voter := ident.AccountID{ident.AccountType, byte(i >> 8), byte(i)}
		t.Poll.Result = append(t.Poll.Result, &bodyv1.Vote{Voter: voter[:], Choices: choices})
	}
	return t
}

func TestInvalidPollIsAnOrdinaryText(t *testing.T) {
	for name, spoil := range map[string]func(*bodyv1.Text){
		"edited options":  func(t *bodyv1.Text) { t.Text = "Agreed?\n1. No\n2. Yes" },
		"no numbers":      func(t *bodyv1.Text) { t.Text = "Agreed?\nYes\nNo" },
		"short voter":     func(t *bodyv1.Text) { t.Poll.Result[0].Voter = []byte{ident.AccountType} },
		"repeated voter":  func(t *bodyv1.Text) { t.Poll.Result[1] = t.Poll.Result[0] },
		"unknown option":  func(t *bodyv1.Text) { t.Poll.Result[0].Choices = 4 },
		"two answers":     func(t *bodyv1.Text) { t.Poll.Result[0].Choices = 3 },
		"too many voters": func(t *bodyv1.Text) { t.Poll = closedPoll(yesOrNo, MaxPollVoters+1, 1).GetPoll() },
	} {
		text := closedPoll(yesOrNo, 2, 1)
		spoil(text)
		if p, ok := PollOf(text); ok {
			t.Errorf("%s: got %+v, want no poll", name, p)
		}
	}
}

func TestLargestResultFitsIntoAMessage(t *testing.T) {
	p := Poll{Question: strings.Repeat("😀", MaxPollQuestion), Multiple: true}
	for i := range rune(MaxPollOptions) {
		p.Options = append(p.Options, strings.Repeat(string('😀'+i), MaxPollOption))
	}
	text, err := Fit(closedPoll(p, MaxPollVoters, 1<<MaxPollOptions-1))
	if _, ok := PollOf(text); err != nil || !ok {
		t.Errorf("got %v, %v, want a valid poll", ok, err)
	}
}

func TestVoteCountsOnlyForItsText(t *testing.T) {
	const vote = "vote:65bac68ea82de0c2c51cae1d20de0e5c:002"
	if choices, ok := ParseVote(yesOrNo.Body(), vote); !ok || choices != 2 {
		t.Errorf("got %d, %v, want the second option", choices, ok)
	}
	swapped := Poll{Question: "Agreed?", Options: []string{"No", "Yes"}}
	if _, ok := ParseVote(swapped.Body(), vote); ok {
		t.Error("the vote counts after the options were swapped")
	}
}

func FuzzPoll(f *testing.F) {
	seed, _ := proto.Marshal(closedPoll(yesOrNo, 2, 1))
	f.Add(seed, VoteEmoji(yesOrNo.Body(), 1))
	f.Fuzz(func(t *testing.T, raw []byte, emoji string) {
		text := new(bodyv1.Text)
		if proto.Unmarshal(raw, text) != nil {
			return
		}
		if p, ok := PollOf(text); ok && p.Text() != text.GetText() {
			t.Errorf("the poll is %q, but earlier releases show %q", p.Text(), text.GetText())
		}
		if choices, ok := ParseVote(text.GetPoll(), emoji); ok && choices>>MaxPollOptions != 0 {
			t.Errorf("%q: got the choices %x", emoji, choices)
		}
	})
}
