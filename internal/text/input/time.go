package input

import (
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"
)

// Future parses a time in now's zone: a date and a time of day, a time of day alone (its next occurrence), or
// a duration from now. The error says why s is ambiguous, or what is wanted.
func Future(s string, now time.Time) (time.Time, error) { return moment(s, now, 1) }

// Past is like Future, but looks back, and takes a date alone for the start of that day.
func Past(s string, now time.Time) (time.Time, error) { return moment(s, now, -1) }

var (
	// A clock has minutes, or am or pm, and can have a zone.
	clockSyntax = regexp.MustCompile(`(?:^|\s)(\d{1,2})(?::(\d\d)(?::(\d\d)(?:[.,]\d+)?)?(?: ?([ap])\.?m\.?)?|` +
		`(?:\.(\d\d))? ?([ap])\.?m\.?) ?(z|(?:utc|gmt)?[+-]\d\d?(?::?\d\d)?|utc|gmt)?(?:\s|$)`)
	isoSeparator = regexp.MustCompile(`^(\d{4}-\d\d-\d\d)t`)
	isoBasic     = regexp.MustCompile(`^(\d{8})t(\d\d)(\d\d)(\d\d)?`)
	ordinal      = regexp.MustCompile(`(\d)(st|nd|rd|th)\b`)
	zoneSyntax   = regexp.MustCompile(`([+-])(\d\d?):?(\d\d)?$`)
	dayOrMonth   = regexp.MustCompile(`^\d\d?[/-]\d\d?\b`)
	bareHour     = regexp.MustCompile(`(^|day |row )\d\d?$`)
	words        = strings.NewReplacer(", ", " ", " at ", " ", "noon", "12:00")

	dateLayouts = []string{"2006-1-2", "2006/1/2", "20060102", "2.1.2006", "2 January 2006", "2 Jan 2006",
		"January 2 2006", "Jan 2 2006"}
	yearlessLayouts = []string{"2 January", "2 Jan", "January 2", "Jan 2"}

	errMoment = errors.New("want a time such as 18:30, tomorrow 8am, 2026-12-24 18:30, or a duration such as 2d")
)

// moment parses s. way is 1 for the future and -1 for the past.
func moment(s string, now time.Time, way int) (time.Time, error) {
	s = squeeze(s)
	span := strings.TrimSuffix(s, " ago")
	if way > 0 {
		span = strings.TrimPrefix(strings.TrimPrefix(s, "in "), "+")
	}
	if d, err := Duration(span); err == nil && (d > 0 || d == 0 && way < 0) {
		return now.Add(time.Duration(way) * d), nil
	} else if err == errMonths && !strings.ContainsAny(s, ":") {
		return now, err
	}
	s = strings.TrimPrefix(words.Replace(strings.ToLower(s)), "at ")
	s = isoSeparator.ReplaceAllString(s, "$1 ")
	if m := isoBasic.FindStringSubmatch(s); m != nil {
		s = strings.TrimSuffix(m[1]+" "+strings.Join(m[2:], ":"), ":") + s[len(m[0]):]
	}
	c, date, err := cutClock(s, now.Location())
	if err != nil {
		return now, err
	}
	days, err := daysOf(date, now.In(c.zone), way)
	switch {
	case err != nil:
		return now, err
	case !c.given && date == "":
		return now, errMoment
	case !c.given && way > 0:
		return now, fmt.Errorf("it has no time of day; want %q", date+" 08:00")
	}
	var t time.Time
	for _, d := range days { // the first that lies in the wanted direction, or else the last
		if t, err = c.on(d); t.Compare(now) == way {
			break
		}
	}
	return t.In(now.Location()), err
}

// A clock is a time of day.
type clock struct {
	hour, minute, second int
	zone                 *time.Location
	given                bool
}

func atoi(s string) int {
	n, _ := strconv.Atoi(s) // an absent part is zero
	return n
}

// cutClock returns the time of day in s, if there is one, and the rest of s.
func cutClock(s string, zone *time.Location) (c clock, rest string, err error) {
	m := clockSyntax.FindStringSubmatch(s)
	if m == nil {
		return clock{zone: zone}, s, nil
	}
	c = clock{hour: atoi(m[1]), minute: atoi(m[2] + m[5]), second: atoi(m[3]), zone: zone, given: true}
	half := m[4] + m[6]
	validHour := c.hour <= 23
	if half != "" {
		validHour = c.hour >= 1 && c.hour <= 12
	}
	if !validHour || c.minute > 59 || c.second > 59 {
		return c, "", fmt.Errorf("%s is not a time of day", strings.TrimSpace(m[0]))
	}
	if half != "" {
		c.hour = c.hour%12 + 12*strings.Index("ap", half)
	}
	if z := zoneSyntax.FindStringSubmatch(m[7]); z != nil {
		if atoi(z[2]) > 14 || atoi(z[3]) > 59 {
			return c, "", fmt.Errorf("%s is not an offset from UTC", z[0])
		}
		c.zone = time.FixedZone("", atoi(z[1]+"1")*(atoi(z[2])*3600+atoi(z[3])*60))
	} else if m[7] != "" {
		c.zone = time.UTC
	}
	return c, squeeze(strings.Replace(s, m[0], " ", 1)), nil
}

// on returns the time on a day. It fails if a change to or from summer time skips or repeats it.
func (c clock) on(d time.Time) (time.Time, error) {
	t := time.Date(d.Year(), d.Month(), d.Day(), c.hour, c.minute, c.second, 0, c.zone)
	if !c.given {
		return t, nil
	}
	if t.Hour() != c.hour || t.Minute() != c.minute {
		return t, fmt.Errorf("the clocks change on %s and skip that time", d.Format(time.DateOnly))
	}
	for _, shift := range []time.Duration{-time.Hour, -time.Hour / 2, time.Hour / 2, time.Hour} {
		if other := t.Add(shift); other.Format(time.DateTime) == t.Format(time.DateTime) {
			const layout = "2006-01-02T15:04-07:00"
			return t, fmt.Errorf("the clocks change that day, so the time occurs twice; want %s or %s",
				t.Format(layout), other.Format(layout))
		}
	}
	return t, nil
}

// daysOf returns the days that s can mean, nearest first.
func daysOf(s string, now time.Time, way int) ([]time.Time, error) {
	today := time.Date(now.Year(), now.Month(), now.Day(), 0, 0, 0, 0, time.UTC)
	if s == "" {
		return []time.Time{today, today.AddDate(0, 0, way)}, nil
	}
	if n, ok := map[string]int{"yesterday": -1, "today": 0, "tomorrow": 1}[s]; ok {
		return []time.Time{today.AddDate(0, 0, n)}, nil
	}
	for n := range 7 {
		d := today.AddDate(0, 0, n*way)
		if name := strings.ToLower(d.Weekday().String()); s == name || s == name[:3] {
			return []time.Time{d, d.AddDate(0, 0, 7*way)}, nil
		}
	}
	s = ordinal.ReplaceAllString(s, "$1")
	for _, layout := range dateLayouts {
		if d, err := time.Parse(layout, s); err == nil {
			return []time.Time{d}, nil
		} else if strings.HasSuffix(err.Error(), "day out of range") && layout == dateLayouts[0] {
			return nil, fmt.Errorf("the calendar has no %s", s)
		}
	}
	for _, layout := range yearlessLayouts {
		var days []time.Time
		for n := range 5 { // enough to reach a 29 February
			if d, err := time.Parse(layout+" 2006", fmt.Sprint(s, " ", now.Year()+n*way)); err == nil {
				days = append(days, d)
			}
		}
		if days != nil {
			return days, nil
		}
	}
	switch {
	case dayOrMonth.MatchString(s):
		return nil, errors.New("the order of day and month is ambiguous; want a date such as 2026-12-24")
	case bareHour.MatchString(s):
		return nil, errors.New("a number alone is ambiguous; want a time such as 8am or 20:00, or a duration " +
			"such as 8h")
	case strings.HasPrefix(s, "next "), strings.HasPrefix(s, "last "), strings.Contains(s, "midnight"):
		return nil, errors.New("it can mean two different days; want a weekday or a date, and a time such as 00:00")
	}
	return nil, errMoment
}
