package input

import (
	"errors"
	"fmt"
	"math"
	"regexp"
	"strconv"
	"strings"
	"time"
)

const day = 24 * time.Hour

var (
	durationUnits = table(map[string]time.Duration{
		"ms msec millisecond milliseconds": time.Millisecond, "s sec secs second seconds": time.Second,
		"m min mins minute minutes": time.Minute, "h hr hrs hour hours": time.Hour, "d day days": day,
		"w wk wks week weeks": 7 * day})
	durationPart = regexp.MustCompile(`^(\d+(?:\.\d+)?) ?([a-zA-Z]+),? ?(?:and )?`)
	isoDuration  = regexp.MustCompile(`(?i)^P((?:[\d.]+[YMWD])*)(?:T((?:[\d.]+[HMS])+))?$`)

	errDuration = errors.New("want a duration such as 90m, 12h, 2d or 1w")
	errMonths   = errors.New("months and years differ in length; want days such as 30d, or minutes such as 5m")
)

// table expands keys that list several words.
func table[T any](grouped map[string]T) map[string]T {
	out := map[string]T{}
	for words, v := range grouped {
		for w := range strings.FieldsSeq(words) {
			out[w] = v
		}
	}
	return out
}

// squeeze replaces each run of spaces of any kind with one space, and trims s.
func squeeze(s string) string { return strings.Join(strings.Fields(s), " ") }

// Duration parses Go's syntax, days and weeks (1w, 1d12h), words (2 days), and ISO 8601 (PT90M). Only Go's
// syntax can be negative. The error says what is wanted.
func Duration(s string) (time.Duration, error) {
	s = squeeze(s)
	if d, err := time.ParseDuration(s); err == nil {
		return d, nil
	}
	if m := isoDuration.FindStringSubmatch(s); m != nil {
		s = strings.ToLower(m[1] + m[2])
		if strings.ContainsAny(m[1], "YMym") {
			return 0, errMonths
		}
	}
	var total float64
	for rest, first := s, true; rest != "" || first; first = false {
		m := durationPart.FindStringSubmatch(rest)
		if m == nil {
			return 0, errDuration
		}
		name := strings.ToLower(m[2])
		unit, known := durationUnits[name]
		if m[2] == "M" && m[0] == s || strings.HasPrefix(name, "mo") || name[0] == 'y' {
			return 0, errMonths
		} else if !known {
			return 0, errDuration
		}
		n, _ := strconv.ParseFloat(m[1], 64)
		total, rest = total+n*float64(unit), rest[len(m[0]):]
	}
	if total >= math.MaxInt64 {
		return 0, errors.New("want a duration of at most 290 years")
	}
	return time.Duration(total), nil
}

var sizeSyntax = regexp.MustCompile(`^(\d+(?:\.\d+)?) ?(?:([kKmMgGtT])(i?))?(B|b|bytes?)?$`)

// Size parses a number of bytes: 1024, 200MB (powers of 1,000) or 1.5GiB (powers of 1,024). The error says
// what is wanted.
func Size(s string) (int64, error) { return SizeIn(s, 1) }

// SizeIn is like Size, but a number without a unit counts units of that many bytes.
func SizeIn(s string, unit int64) (int64, error) {
	m := sizeSyntax.FindStringSubmatch(squeeze(s))
	if m == nil {
		return 0, errors.New("want a size such as 4096, 200MB or 1.5GiB")
	}
	if m[4] == "b" && m[2] != strings.ToLower(m[2]) {
		return 0, fmt.Errorf("%s%sb can mean bits or bytes; want %[1]s%[2]sB", m[2], m[3])
	}
	n, _ := strconv.ParseFloat(m[1], 64)
	if base := map[string]float64{"": 1000, "i": 1024}[m[3]]; m[2] != "" {
		n = math.Round(n * math.Pow(base, float64(1+strings.Index("kmgt", strings.ToLower(m[2])))))
	} else if m[4] == "" && unit > 1 {
		n = math.Round(n * float64(unit))
	}
	if n != math.Trunc(n) || n > 1<<53 {
		return 0, errors.New("want a whole number of bytes, below 9,000 TB")
	}
	return int64(n), nil
}
