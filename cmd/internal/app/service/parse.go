package service

import (
	"strconv"
	"strings"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/render"
	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/text/input"
)

// parseSpan is cli.ParseAge for durations above zero.
func parseSpan(name, s string) (time.Duration, error) {
	d, err := cli.ParseAge(name, s)
	if err == nil && d == 0 {
		err = cli.Usage("%s %s: want a duration above zero", name, s)
	}
	return d, err
}

// parseSince parses a time in the past. It returns the zero time for "".
func (s *Service) parseSince(since string) (time.Time, error) {
	if since == "" {
		return time.Time{}, nil
	}
	return s.parseTime(s.param("since"), since, input.Past)
}

// readTime parses a time in the user's zone.
func (s *Service) readTime(flag, typed string, parse func(string, time.Time) (time.Time, error)) (time.Time, error) {
	t, err := parse(typed, s.now())
	if err != nil {
		return t, cli.Usage("%s %s: %v", flag, typed, err)
	}
	if err := s.checkZoneOf(typed, parse); err != nil {
		return t, cli.Usage("%s %s: %v; set TZ to a name such as Asia/Tokyo, or add an offset such as +09:00", flag, typed, err)
	}
	return t, nil
}

// parseTime is like readTime, but says how the time was understood unless that is obvious.
func (s *Service) parseTime(flag, typed string, parse func(string, time.Time) (time.Time, error)) (time.Time, error) {
	t, err := s.readTime(flag, typed, parse)
	if err != nil {
		return t, err
	}
	if _, err := input.Duration(typed); err != nil && typed != render.Minute(t, s.cfg.Zone) {
		s.ui.Say("%s %s is %s", flag, render.Quote(typed), t.Format("Monday 2006-01-02 15:04:05 MST"))
	}
	return t, nil
}

// checkZoneOf returns an error if the meaning of a typed time depends on a zone that cannot be read.
func (s *Service) checkZoneOf(typed string, parse func(string, time.Time) (time.Time, error)) error {
	if s.cfg.CheckZone == nil {
		return nil
	}
	now := s.now()
	here, _ := parse(typed, now)
	elsewhere, _ := parse(typed, now.In(time.FixedZone("", 3600)))
	if here.Equal(elsewhere) {
		return nil
	}
	return s.cfg.CheckZone()
}

// parseTimer parses "off", or a duration with an optional suffix ":read" or ":send".
func parseTimer(s string) (client.Timer, error) {
	if s = strings.TrimSpace(s); strings.EqualFold(s, "off") {
		return client.Timer{}, nil
	}
	span, start, hasStart := strings.Cut(s, ":")
	if hasStart && start != "read" && start != "send" {
		return client.Timer{}, cli.Usage("timer %s: want off, or a duration such as 1h, 2d or 1h:read", s)
	}
	d, err := parseSpan("timer", span)
	if err == nil && d < time.Second { // it would be rounded down to off
		err = cli.Usage("timer %s: want at least one second, or off", s)
	}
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
