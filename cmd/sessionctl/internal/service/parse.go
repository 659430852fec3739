package service

import (
	"strconv"
	"strings"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/cli"
)

// parseSpan is cli.ParseAge for durations above zero.
func parseSpan(name, s string) (time.Duration, error) {
	d, err := cli.ParseAge(name, s)
	if err == nil && d == 0 {
		err = cli.Usage("%s %s: want a duration above zero", name, s)
	}
	return d, err
}

// parseSince returns the time that lies the given age in the past, or the zero time for "".
func parseSince(age string) (time.Time, error) {
	if age == "" {
		return time.Time{}, nil
	}
	d, err := cli.ParseAge("--since", age)
	return time.Now().Add(-d), err
}

// parseTimer parses "off", or a duration with an optional suffix ":read" or ":send".
func parseTimer(s string) (client.Timer, error) {
	if s == "off" {
		return client.Timer{}, nil
	}
	span, start, hasStart := strings.Cut(s, ":")
	if hasStart && start != "read" && start != "send" {
		return client.Timer{}, cli.Usage("timer %s: want off, or a duration such as 1h, 2d or 1h:read", s)
	}
	d, err := parseSpan("timer", span)
	return client.Timer{After: d.Truncate(time.Second), AfterRead: start == "read"}, err
}

// parseGroupTimer is parseTimer for groups, where timers always start when a message is sent.
func parseGroupTimer(s string) (client.Timer, error) {
	t, err := parseTimer(s)
	if err == nil && t.AfterRead {
		err = cli.Usage("timer %s: in a group the timer starts when a message is sent; want off, 12h or 7d", s)
	}
	return t, err
}

// parseMoment parses a time of day, a date and time, or a duration from now, in now's time zone.
func parseMoment(s string, now time.Time) (time.Time, error) {
	for _, layout := range []string{"2006-01-02 15:04", "2006-01-02T15:04", time.RFC3339} {
		if t, err := time.ParseInLocation(layout, s, now.Location()); err == nil {
			return t, nil
		}
	}
	if t, err := time.Parse("15:04", s); err == nil {
		at := time.Date(now.Year(), now.Month(), now.Day(), t.Hour(), t.Minute(), 0, 0, now.Location())
		if !at.After(now) {
			at = time.Date(now.Year(), now.Month(), now.Day()+1, t.Hour(), t.Minute(), 0, 0, now.Location())
		}
		return at, nil
	}
	if d, err := parseSpan("--at", s); err == nil {
		return now.Add(d), nil
	}
	return now, cli.Usage("--at %s: want a time such as 18:30, 2d, or 2026-12-24 18:30", s)
}

// parseSeq parses the sequence number of an event.
func parseSeq(s string) (int64, error) {
	seq, err := strconv.ParseInt(s, 10, 64)
	if err != nil {
		return 0, cli.Usage("%q is not an event number", s)
	}
	return seq, nil
}

// checkCount rejects a negative count. Zero selects the default.
func checkCount(name string, n int) error {
	if n < 0 {
		return cli.Usage("%s %d: want 1 or more", name, n)
	}
	return nil
}
