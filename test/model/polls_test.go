package model

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/starling-swarm/starling/client"
)

// An open poll has a field for each voter, and a closed one only its result. A vote is the numbers of its options.
const (
	fieldPoll   = "poll" // "single" or "multiple"
	fieldVote   = "vote "
	fieldResult = "result" // such as "closed A=1 B=13"
)

var (
	openPoll = messageParam(isOpenPoll)
	ownPoll  = messageParam(func(msg client.Message) bool { return msg.Mine && isOpenPoll(msg) })
)

func isOpenPoll(msg client.Message) bool { return msg.Poll != nil && !msg.Poll.Closed }

func sendPoll(ctx context.Context, m *model, c *call) error {
	x := m.compose(ctx, c)
	x.poll = c.choice
	poll := &client.OutgoingPoll{Question: x.label, Options: []string{"a", "b", "c"}, Multiple: c.choice == "multiple"}
	return m.send(ctx, x, client.Outgoing{Poll: poll})
}

// firstText returns the text with which x was sent.
func (x *message) firstText() string {
	if x.poll != "" {
		return x.label + "\n1. a\n2. b\n3. c"
	}
	return x.label
}

func vote(ctx context.Context, _ *model, c *call) error {
	numbers := strings.TrimPrefix(c.choice, "none")
	var options []int
	for _, digit := range numbers {
		options = append(options, int(digit-'1'))
	}
	_, err := c.handle().Vote(ctx, options...)
	return c.changed(fieldVote+c.device.account.name, numbers, err)
}

func closePoll(ctx context.Context, m *model, c *call) error {
	msg, err := c.handle().ClosePoll(ctx)
	if err != nil {
		return err
	}
	return c.changed(fieldResult, m.describeMessage(msg).fields[fieldResult], nil)
}

func (m *model) describePoll(p *client.Poll, fields map[string]string) {
	fields[fieldPoll] = "single"
	if p.Multiple {
		fields[fieldPoll] = "multiple"
	}
	votes := map[string]string{}
	for i, o := range p.Options {
		for _, voter := range o.Voters {
			votes[m.nameOf(voter.String())] += strconv.Itoa(i + 1)
		}
	}
	if !p.Closed {
		for name, numbers := range votes {
			fields[fieldVote+name] = numbers
		}
		return
	}
	fields[fieldResult] = "closed"
	for _, name := range sortedKeys(votes) {
		fields[fieldResult] += fmt.Sprintf(" %s=%s", name, votes[name])
	}
}

// effectiveChanges returns the changes that determine how x is shown. A result replaces the votes, so a device must
// show it even if it was not owed all of them.
func (x *message) effectiveChanges() []write {
	if !slices.ContainsFunc(x.changes, func(w write) bool { return w.key == fieldResult }) {
		return x.changes
	}
	return filter(x.changes, func(w write) bool { return !strings.HasPrefix(w.key, fieldVote) })
}

// judgeResult requires that the result of x, if d shows one, was reported by its author and has only votes that were cast.
func (o *oracle) judgeResult(x *message, d *device) {
	result := o.views[d].messages[x].fields[fieldResult]
	if result == "" {
		return
	}
	written := func(key, value string) bool {
		return slices.ContainsFunc(x.changes, func(w write) bool { return w.key == key && w.value == value })
	}
	genuine := written(fieldResult, result)
	for _, entry := range strings.Fields(result)[1:] {
		name, numbers, _ := strings.Cut(entry, "=")
		genuine = genuine && written(fieldVote+name, numbers)
	}
	if !genuine {
		o.fail("false-result", "%s shows %v as %q", d, x, result)
	}
}

// judgeClosings requires that each result of x has the last vote of every account, if the closing device could fetch it.
func (o *oracle) judgeClosings(x *message) {
	for _, closing := range filter(x.changes, func(w write) bool { return w.key == fieldResult }) {
		for key, w := range settledValues(x.changes) {
			voter, isVote := strings.CutPrefix(key, fieldVote)
			if !isVote || !o.voteWasDue(x, w, closing) {
				continue
			}
			got := ""
			for _, entry := range strings.Fields(closing.value) {
				if numbers, ok := strings.CutPrefix(entry, voter+"="); ok {
					got = numbers
				}
			}
			if got != w.value {
				o.fail("vote-dropped", "%s closed %v as %q, but %s had voted %q", closing.by, x, closing.value, voter, w.value)
			}
		}
	}
}

// voteWasDue reports whether the device that closed x must have had the vote w by then.
func (o *oracle) voteWasDue(x *message, w, closing write) bool {
	d := closing.by
	if len(o.rollbacks) > 0 || d.born.After(x.queued) || !o.changeIsDue(x, w, d.account) {
		return false
	}
	t := transfer{w.by, x.conversation(w.by.account), sendingSpan(w.by, w.at)}
	t.stored.until = later(t.stored.until, o.journal.storedBy(x))
	return couldFetch(d, t, earlier(closing.at, earlier(t.stored.from.Add(o.keep), clearedAt(t))))
}
