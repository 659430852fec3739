package content

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"fmt"
	"math/bits"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"google.golang.org/protobuf/proto"

	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/reason"
	"github.com/starling-swarm/starling/internal/text/plain"
	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

// Limits of a poll. The largest result fits into MaxEncodedText.
const (
	MaxPollOptions  = 12
	MaxPollQuestion = 300   // characters
	MaxPollOption   = 100   // characters
	MaxPollVoters   = 2_000 // in a result; twice the largest group, because the votes of former members stay
)

// votePrefix begins the emoji of a reaction that is a vote.
const votePrefix = "vote:"

// Poll is the part of a poll that never changes. See docs/internals/formats/profile.md, section 10.3.
type Poll struct {
	Question string
	Options  []string
	Multiple bool
}

// Check validates the question and the options. Errors: Invalid.
func (p Poll) Check() error {
	const op = "create poll"
	if !isPollLine(p.Question, MaxPollQuestion) {
		return fault.New(fault.Invalid, op, "want a question of 1 to %d characters on one line", MaxPollQuestion).
			Because(reason.PollInvalid)
	}
	if len(p.Options) < 2 || len(p.Options) > MaxPollOptions {
		return fault.New(fault.Invalid, op, "want 2 to %d options, got %d", MaxPollOptions, len(p.Options)).
			Because(reason.PollInvalid)
	}
	for i, option := range p.Options {
		if !isPollLine(option, MaxPollOption) {
			return fault.New(fault.Invalid, op, "option %d: want 1 to %d characters on one line", i+1, MaxPollOption).
				Because(reason.PollInvalid)
		}
		if slices.Contains(p.Options[:i], option) {
			return fault.New(fault.Invalid, op, "the option %q is repeated", option).Because(reason.PollInvalid)
		}
	}
	return nil
}

func isPollLine(s string, limit int) bool {
	return utf8.ValidString(s) && utf8.RuneCountInString(s) <= limit && !plain.Blank(s) &&
		!strings.ContainsFunc(s, unicode.IsControl)
}

// Text returns the text of the poll's message, which releases without polls show.
func (p Poll) Text() string {
	lines := []string{p.Question}
	for i, option := range p.Options {
		lines = append(lines, optionLabel(i)+option)
	}
	return strings.Join(lines, "\n")
}

func optionLabel(index int) string { return strconv.Itoa(index+1) + ". " }

func (p Poll) digest() []byte {
	sum := sha256.Sum256([]byte(p.Text()))
	return sum[:16]
}

// Body returns the field that makes Text an open poll.
func (p Poll) Body() *bodyv1.Poll { return &bodyv1.Poll{Digest: p.digest(), Multiple: p.Multiple} }

// PollOf returns the poll in a text. A text with an invalid poll is an ordinary text.
func PollOf(t *bodyv1.Text) (Poll, bool) {
	if t.GetPoll() == nil {
		return Poll{}, false
	}
	lines := strings.SplitN(t.GetText(), "\n", 1+MaxPollOptions)
	p := Poll{Question: lines[0], Multiple: t.GetPoll().GetMultiple()}
	for i, line := range lines[1:] {
		option, ok := strings.CutPrefix(line, optionLabel(i))
		if !ok {
			return Poll{}, false
		}
		p.Options = append(p.Options, option)
	}
	if p.Check() != nil || !bytes.Equal(p.digest(), t.GetPoll().GetDigest()) || !p.validResult(t.GetPoll().GetResult()) {
		return Poll{}, false
	}
	return p, true
}

func (p Poll) validResult(votes []*bodyv1.Vote) bool {
	var previous []byte
	for _, v := range votes {
		voter := v.GetVoter()
		if len(voter) != len(ident.AccountID{}) || voter[0] != ident.AccountType || bytes.Compare(previous, voter) >= 0 ||
			!p.Allows(v.GetChoices()) {
			return false
		}
		previous = voter
	}
	return len(votes) <= MaxPollVoters
}

// Allows reports whether a voter may choose a set of options, of which the first is the lowest bit.
func (p Poll) Allows(choices uint32) bool {
	return choices>>len(p.Options) == 0 && (p.Multiple || bits.OnesCount32(choices) <= 1)
}

// VoteEmoji returns the emoji of the reaction that stands for a vote. It includes the poll's digest, so that the vote
// counts for no other question or options.
func VoteEmoji(p *bodyv1.Poll, choices uint32) string {
	return fmt.Sprintf("%s%x:%03x", votePrefix, p.GetDigest(), choices)
}

// ParseVote is the inverse of VoteEmoji.
func ParseVote(p *bodyv1.Poll, emoji string) (choices uint32, ok bool) {
	n, err := strconv.ParseUint(emoji[strings.LastIndexByte(emoji, ':')+1:], 16, MaxPollOptions)
	return uint32(n), err == nil && emoji == VoteEmoji(p, uint32(n))
}

// IsVote reports whether a reaction has the form of a vote. A vote is marked as removed, so that it is stored and
// passed on to siblings like a reaction, but never shown as one.
func IsVote(r *bodyv1.Reaction) bool {
	return r.GetRemove() && strings.HasPrefix(r.GetEmoji(), votePrefix)
}

// ClosesPoll reports whether edited differs from the text in an encoded body only in the state of its poll.
func ClosesPoll(raw []byte, edited *bodyv1.Text) bool {
	body, _ := DecodeBody(raw) // nil has no poll
	before := cmp.Or(body.GetText(), body.GetEdit().GetText())
	if _, ok := PollOf(before); !ok {
		return false
	}
	before.Poll = edited.GetPoll()
	return proto.Equal(before, edited)
}
