package webui

import (
	"fmt"
	"html/template"
	"time"

	"github.com/starling-swarm/starling/cmd/internal/app/process"
)

// A timeForm is a way to show a time. dom.js has the same forms, and rewrites the text in the browser's locale.
type timeForm struct{ name, layout string }

var (
	asClock     = timeForm{"clock", "15:04"}
	asWeekday   = timeForm{"weekday", "Mon"}
	asDay       = timeForm{"day", "Mon 2 January"}
	asDate      = timeForm{"date", "2 January 2006"}
	asMonth     = timeForm{"month", "January 2006"}
	asShortDay  = timeForm{"shortDay", "2 Jan"}
	asShortDate = timeForm{"shortDate", "2 Jan 2006"}
)

func (f timeForm) of(t time.Time) template.HTML {
	return template.HTML(fmt.Sprintf(`<span data-time="%d" data-form="%s">%s</span>`, t.UnixMilli(), f.name,
		t.Format(f.layout)))
}

// sameDay reports whether a and b fall on one day in b's zone.
func sameDay(a, b time.Time) bool {
	return a.In(b.Location()).Format(time.DateOnly) == b.Format(time.DateOnly)
}

// Clock formats the time of day.
func (p *page) Clock(t time.Time) template.HTML { return asClock.of(t.In(p.tab.zone.Load())) }

// Day formats a day.
func (p *page) Day(t time.Time) template.HTML {
	t = t.In(p.tab.zone.Load())
	switch {
	case sameDay(t, p.Now):
		return p.H("Today")
	case sameDay(t, p.Now.AddDate(0, 0, -1)):
		return p.H("Yesterday")
	case sameDay(t, p.Now.AddDate(0, 0, 1)):
		return p.H("Tomorrow")
	case t.Year() == p.Now.Year():
		return asDay.of(t)
	}
	return asDate.of(t)
}

// Date formats a day by its date, for a sentence in which "Today" would not fit.
func (p *page) Date(t time.Time) template.HTML { return asDate.of(t.In(p.tab.zone.Load())) }

// Moment formats a day and a time.
func (p *page) Moment(t time.Time) template.HTML {
	return p.H("{day} at {time}", "day", p.Day(t), "time", p.Clock(t))
}

// brief formats a time for the list of conversations.
func (p *page) brief(t time.Time) template.HTML {
	t = t.In(p.tab.zone.Load())
	switch {
	case t.Unix() <= 0:
		return ""
	case sameDay(t, p.Now):
		return asClock.of(t)
	case p.Now.Sub(t) < 6*24*time.Hour:
		return asWeekday.of(t)
	case t.Year() == p.Now.Year():
		return asShortDay.of(t)
	}
	return asShortDate.of(t)
}

// setZone makes the tab use the zone that its browser names, or else the system's.
func (t *tab) setZone(name string) {
	zone, err := time.LoadLocation(name)
	if err != nil || name == "" {
		zone = process.CurrentZone(time.Local)
	}
	t.zone.Store(zone)
}
