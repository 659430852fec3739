package webui

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/sessionctl/internal/service"
	"github.com/starling-swarm/starling/devicesync/phrase"
	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/plain"
	"github.com/starling-swarm/starling/internal/proxy"
)

// The client words its errors and notices for a terminal. This file rewords them for people who have none.

const (
	noAnswer   = "the servers did not answer; check your connection and try again"
	brokenLink = "the link is incomplete or damaged; copy all of it, or ask for it again"
)

// needsConsent reports whether the page must ask the user, and then repeat its request with "agreed".
func needsConsent(err error) bool { return errors.As(err, new(service.ConsentError)) }

// describeFailure is describe for a failed message. One that expired or went to a lost device is no matter of the
// connection, and the page has a button for the advice.
func describeFailure(err error) string {
	if f, ok := errors.AsType[*fault.Error](err); ok && strings.Contains(f.Detail, "resend") {
		return sentence(strings.TrimSuffix(f.Detail, ": resend it"))
	}
	return describe(err)
}

// describe words an error in the tab's language.
func (t *tab) describe(err error) string {
	if p, ok := errors.AsType[*problemError](err); ok {
		return t.language().Text(p.id, p.args...)
	}
	return describe(err)
}

// describe words an error for the page, without the command's name and hints. It returns "" for nil.
func describe(err error) string {
	if err == nil {
		return ""
	}
	if needsConsent(err) {
		return plain.Text(err.Error()) // it begins with a file's name
	}
	if refusal, ok := errors.AsType[*proxy.Error](err); ok {
		return sentence("no connection: " + refusal.Error())
	}
	if typo, ok := errors.AsType[*phrase.WordError](err); ok && len(typo.Nearest) > 0 {
		return sentence(fmt.Sprintf("word %d, %q, is not in the list; did you mean %s?", typo.Position, typo.Word,
			strings.Join(typo.Nearest, " or ")))
	}
	if count, ok := errors.AsType[*phrase.CountError](err); ok && count.Got >= 0 {
		return fmt.Sprintf("A recovery phrase has %d words, and this has %d", phrase.Words, count.Got)
	}
	e := cli.Describe(err)
	text := e.What
	switch f, classified := errors.AsType[*fault.Error](e.Cause); {
	case errors.Is(err, fault.ErrVersion):
		text = "this needs a newer version of Starling, on this device or on the servers"
	case isUnanswered(err):
		text = noAnswer
	case errors.Is(err, context.Canceled):
		text = "it was interrupted; try again"
	case client.IsDiskFull(err):
		text = "the disk is full"
	case classified && f.Kind == fault.Invalid && linkReader.MatchString(f.Op):
		text = brokenLink
	case classified && f.Detail != "":
		text = f.Detail
	case e.Cause != nil:
		text = strings.TrimPrefix(e.Cause.Error(), "read phrase: ")
	}
	return advice(text)
}

func isUnanswered(err error) bool {
	return errors.Is(err, fault.Unavailable) || errors.Is(err, fault.WrongSwarm) || errors.Is(err, context.DeadlineExceeded)
}

// linkReader matches the operations that parse a link.
var linkReader = regexp.MustCompile(`^(read|parse) .*(link|invitation)$`)

// rewordings replace commands by the page's controls, and causes from the network by their meaning.
var rewordings = []struct {
	from *regexp.Regexp
	to   string
}{
	{regexp.MustCompile(`run "device history-send" on that device again`),
		"send it again from Settings › Devices on that device"},
	{regexp.MustCompile(`run "device history-send" on one`), "send the history from Settings › Devices on one"},
	{regexp.MustCompile(`link it again with "sessionctl device link"`), "link it again"},
	{regexp.MustCompile(`run "sessionctl restore --no-wait" here with`), "restore the account here with"},
	{regexp.MustCompile(`they run "sessionctl name claim \S+"`), "they accept it"},
	{regexp.MustCompile(`[;:,][^;:,]*(?:: )?\bsessionctl [a-z].*`), ""},
	{regexp.MustCompile(` \(contact verify\)`), ""},
	{regexp.MustCompile(`(: ).*(?:/starling\.v1\.|context deadline exceeded|rpc error|dial tcp|i/o timeout).*`),
		"${1}the servers did not answer"},
}

// advice rewords a notice, a warning or the text of an error.
func advice(text string) string {
	for _, r := range rewordings {
		text = r.from.ReplaceAllString(text, r.to)
	}
	return sentence(spellDurations(text))
}

var goDuration = regexp.MustCompile(`\b(?:\d+h\d+m|\d+m)?\d+(?:\.\d+)?s\b`)

// spellDurations replaces durations in Go's notation by words.
func spellDurations(text string) string {
	return goDuration.ReplaceAllStringFunc(text, func(written string) string {
		d, err := time.ParseDuration(written)
		if err != nil || d < time.Second {
			return written
		}
		return longSpan(d.Round(time.Second))
	})
}

// sentence capitalizes a text and makes it safe to show.
func sentence(text string) string {
	text = plain.Text(text)
	if text != "" && text[0] < 0x80 {
		text = strings.ToUpper(text[:1]) + text[1:]
	}
	return text
}
