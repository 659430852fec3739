package webui

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/service"
	"github.com/starling-swarm/starling/devicesync/phrase"
	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/reason"
	"github.com/starling-swarm/starling/internal/text/locale"
	"github.com/starling-swarm/starling/internal/text/plain"
	"github.com/starling-swarm/starling/internal/transport/proxy"
)

// A problemError is an error that is worded for the page.
type problemError struct {
	id   string
	args []any
}

// problem returns an error that the page shows as a message of the catalog.
func problem(id string, args ...any) error { return &problemError{id, args} }

func (e *problemError) Error() string { return locale.Choose().Text(e.id, e.args...) }

var errBrokenLink = problem(reasonMessages[reason.BrokenLink])

// needsConsent reports whether the page must ask the user, and then repeat its request with "agreed".
func needsConsent(err error) bool { return errors.As(err, new(service.ConsentError)) }

func isUnanswered(err error) bool {
	return errors.Is(err, fault.Unavailable) || errors.Is(err, fault.WrongSwarm) || errors.Is(err, context.DeadlineExceeded)
}

// describe words an error in the tab's language. It returns "" for nil.
func (t *tab) describe(err error) string { return wording{t.language(), t.zone.Load()}.describe(err) }

// wording turns the client's errors and notices, which are English for a terminal, into messages of the catalog.
type wording struct {
	*locale.Language
	zone *time.Location
}

func (k *call) wording() wording { return wording{k.language(), k.tab.zone.Load()} }

// T is Text under the name that the catalog's test knows.
func (w wording) T(id string, args ...any) string { return w.Text(id, args...) }

func (w wording) describe(err error) string {
	if err == nil {
		return ""
	}
	if known := w.identify(err); known != "" {
		return known
	}
	return w.T("That did not work: {detail}", "detail", detailOf(err))
}

// identify returns the message of an error, or "" if the catalog has none.
func (w wording) identify(err error) string {
	if p, ok := errors.AsType[*problemError](err); ok {
		return w.Text(p.id, w.values(p.args)...)
	}
	if text := w.describePhrase(err); text != "" {
		return text
	}
	if refusal, ok := errors.AsType[*proxy.Error](err); ok {
		return w.T("No connection: {detail}", "detail", plain.Line(refusal.Error()))
	}
	locked, isLocked := errors.AsType[*client.Locked](err)
	why := fault.ReasonOf(err)
	switch {
	case errors.Is(err, fault.ErrVersion) && why == nil:
		return w.T("This needs a newer version of Starling, on this device or on the servers")
	case errors.Is(err, client.ErrNewAdmin):
		return w.T("The server has a new administrator. If a host whom you trust has sent you a new link, open it")
	case why != nil:
		return w.explain(why)
	case errors.Is(err, client.ErrNotAdmitted):
		return "" // a node has answered, and only its text says why it refuses
	case isLocked && locked.Wrong:
		return w.T("The password is wrong")
	case isLocked:
		return w.T("Enter your password")
	case errors.Is(err, client.ErrMailboxUnavailable):
		return w.T("Your mailbox is unavailable")
	case errors.Is(err, client.ErrOverloaded):
		return w.T("The server is busy. Messages may take longer than usual.")
	case isUnanswered(err):
		return w.T("The servers did not answer; check your connection and try again")
	case errors.Is(err, context.Canceled), errors.Is(err, fault.Stale):
		return w.T("It was interrupted; try again")
	case client.IsDiskFull(err):
		return w.explain(reason.Of(reason.DiskFull))
	case errors.Is(err, fault.Limited):
		return w.T("A limit was reached; try again later ({detail})", "detail", detailOf(err))
	}
	return ""
}

// describePhrase words the errors of a typed recovery phrase, and returns "" for all others.
func (w wording) describePhrase(err error) string {
	typo, isTypo := errors.AsType[*phrase.WordError](err)
	count, isCount := errors.AsType[*phrase.CountError](err)
	sum, isSum := errors.AsType[*phrase.ChecksumError](err)
	switch {
	case isTypo && len(typo.Nearest) > 0:
		return w.T(`Word {number}, "{word}", is not in the list; did you mean {guess}?`, "number", typo.Position,
			"word", plain.Line(typo.Word), "guess", strings.Join(typo.Nearest, " / "))
	case isTypo:
		return w.T(`Word {number}, "{word}", is not in the list`, "number", typo.Position, "word", plain.Line(typo.Word))
	case isCount && count.Got >= 0:
		return w.T("A recovery phrase has 24 words, and this has {number}", "number", count.Got)
	case isCount:
		return w.T("That is too long for a recovery phrase, which has 24 words")
	case isSum && len(sum.Fixes) > 0:
		return w.T(`A word is wrong or out of place; perhaps word {number} is "{word}"`, "number", sum.Fixes[0].Position,
			"word", sum.Fixes[0].Word)
	case isSum:
		return w.T("A word is wrong or out of place")
	case errors.As(err, new(*phrase.AmbiguousError)):
		return w.T("This text has several recovery phrases; enter only the one for this account")
	}
	return ""
}

// detailOf returns the English text of an error without an identifier, without the command's name and hints.
func detailOf(err error) string {
	e := cli.Describe(err)
	text := e.What
	if f, ok := errors.AsType[*fault.Error](e.Cause); ok && f.Detail != "" {
		text = f.Detail
	} else if e.Cause != nil {
		text = e.Cause.Error()
	}
	return plain.Line(cli.PlainTimeout(text))
}

// explain returns the message of a reason.
func (w wording) explain(why *reason.Reason) string {
	if why.ID != reason.Several {
		return w.Text(reasonMessages[why.ID], w.values(why.Values)...)
	}
	var lines []string
	for _, line := range why.Values[1].([]*reason.Reason) {
		lines = append(lines, w.explain(line))
	}
	return strings.Join(lines, "\n")
}

// values returns the arguments of a message in a form that is safe to show.
func (w wording) values(args []any) []any {
	args = slices.Clone(args)
	for i := 1; i < len(args); i += 2 {
		switch value := args[i].(type) {
		case string:
			args[i] = plain.Text(value)
		case time.Time:
			args[i] = value.In(w.zone).Format(time.DateOnly)
			if args[i-1] == "moment" {
				args[i] = value.In(w.zone).Format("2006-01-02 15:04")
			}
		case *reason.Reason:
			args[i] = w.explain(value)
		case error:
			args[i] = w.identify(value)
			if args[i] == "" {
				args[i] = detailOf(value)
			}
		}
	}
	return args
}

// explainText words a text that the client has stored.
func (w wording) explainText(text string) string {
	if text == "" {
		return ""
	}
	if why := reason.InStored(text); why != nil {
		return w.explain(why)
	}
	return w.technical(text)
}

// technical presents an English text that has no identifier.
func (w wording) technical(text string) string {
	return w.T("Technical detail: {detail}", "detail", plain.Line(cli.PlainTimeout(text)))
}

// Explain is explainText for the templates.
func (p *page) Explain(text string) string { return p.wording().explainText(text) }

// Describe is describe for the templates.
func (p *page) Describe(err error) string { return p.tab.describe(err) }
