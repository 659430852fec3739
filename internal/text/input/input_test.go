package input

import (
	"errors"
	"strings"
	"testing"
	"testing/iotest"
	"time"
	_ "time/tzdata"

	"github.com/starling-swarm/starling/internal/fault"
)

// check compares a result with want, which is a part of the error if it begins with "!".
func check(t *testing.T, in, got string, err error, want string) {
	t.Helper()
	if part, fails := strings.CutPrefix(want, "!"); fails != (err != nil) ||
		fails && !strings.Contains(err.Error(), part) || !fails && got != want {
		t.Errorf("%q: got %s, %v; want %s", in, got, err, want)
	}
}

func TestTimes(t *testing.T) {
	zone, err := time.LoadLocation("Europe/Berlin")
	if err != nil {
		t.Fatal(err)
	}
	now := time.Date(2026, 12, 23, 10, 0, 0, 0, zone) // a Wednesday
	for want, spellings := range map[string]string{
		"2027-03-01 08:00:00": "2027-03-01 08:00|2027-03-01 08:00:00|2027-03-01T08:00|2027-03-01T07:00:00Z|" +
			"2027-03-01T16:00:00.000+09:00|2027-03-01 02:00 -0500|20270301T0800|20270301T070000Z|2027-3-1 8am|" +
			"1 March 2027, 8:00|March 1st at 8 a.m.|01.03.2027 08:00|2027-03-01\u00a07:00 UTC|2027-03-01T12:30+05:30",
		"2026-12-24 08:00:00": "8am|8:00|08:00|tomorrow 8:00|Tomorrow at 8AM|8am tomorrow|thu 8:00|22h|in 22 hours",
		"2026-12-23 12:00:00": "noon|12pm|today 12:00|wednesday 12:00",
		"2026-12-23 20:30:00": "8:30pm|8.30 pm|20:30",
		"2026-12-24 00:00:00": "12am",
		"2026-12-30 10:00:00": "1w|wed 10:00|P7D",
		"!day and month":      "03/01/2027 08:00|3/1 8am",
		"!number alone":       "8|tomorrow 8",
		"!no time of day":     "2027-03-01|tomorrow",
		"!not a time of day":  "25:00|13pm|8:60",
		"!calendar has no":    "2027-02-30 08:00",
		"!skip":               "2027-03-28 02:30",
		"!twice":              "2027-10-31 02:30",
		"!two different days": "next monday 8:00|midnight",
		"!months":             "1 month|1M|1 M|P1M",
		"!want a time":        "|soon|-2h|0s|8:00 EST|2h ago",
	} {
		for in := range strings.SplitSeq(spellings, "|") {
			got, err := Future(in, now)
			check(t, in, got.Format(time.DateTime), err, want)
		}
	}
	for in, want := range map[string]string{"2026-12-01": "2026-12-01 00:00:00", "1w": "2026-12-16 10:00:00",
		"2 days ago": "2026-12-21 10:00:00", "yesterday": "2026-12-22 00:00:00", "18:00": "2026-12-22 18:00:00",
		"monday": "2026-12-21 00:00:00", "24 Dec": "2025-12-24 00:00:00", "in 2h": "!want a time"} {
		got, err := Past(in, now)
		check(t, in, got.Format(time.DateTime), err, want)
	}
}

func TestDurationsAndSizes(t *testing.T) {
	for in, want := range map[string]string{"90m": "1h30m0s", "1w": "168h0m0s", "1d12h": "36h0m0s", "1.5D": "36h0m0s",
		" 1 hour 30 min": "1h30m0s", "PT90M": "1h30m0s", "-1h": "-1h0m0s", "0": "0s", "30": "!such as", "": "!such as",
		"P": "!such as", "1,5h": "!such as", "1y": "!months", "99999w": "!at most"} {
		got, err := Duration(in)
		check(t, in, got.String(), err, want)
	}
	for in, want := range map[string]int64{"4096": 4096, "200MB": 200e6, "200 mb": 200e6, "1.5GiB": 3 << 29,
		"10k": 10_000, "200Mb": -1, "1,5MB": -1, "1.5": -1, "-1": -1, "": -1} {
		if got, err := Size(in); (err != nil) != (want < 0) || err == nil && got != want {
			t.Errorf("%q: got %d, %v; want %d", in, got, err, want)
		}
	}
}

func TestOversizedInputIsRefused(t *testing.T) {
	if _, err := ReadAll(iotest.ErrReader(errors.New("read")), 3<<30, 1<<20); !errors.Is(err, fault.Invalid) {
		t.Errorf("known size: got %v, want a refusal without reading", err)
	}
	if _, err := ReadAll(strings.NewReader(strings.Repeat("x", 1025)), 0, 1024); !errors.Is(err, fault.Invalid) {
		t.Errorf("unknown size: got %v, want a refusal", err)
	}
}

func FuzzParsers(f *testing.F) {
	for _, s := range []string{"2027-03-01T08:00+09:00", "tomorrow 8am", "1d12h", "1.5GiB", "\xff\xfea\x00"} {
		f.Add(s)
	}
	now := time.Unix(1_800_000_000, 0).UTC()
	f.Fuzz(func(t *testing.T, s string) {
		if at, err := Past(s, now); err == nil && at.Year() > 0 && at.Year() < 10_000 {
			if again, err := Past(at.Format(time.RFC3339), now); err != nil || again.Unix() != at.Unix() {
				t.Fatalf("%v was read again as %v, %v", at, again, err)
			}
		}
		if n, err := Size(s); err == nil && n < 0 || s != "" && Password(s) == "" {
			t.Fatalf("got size %d and password %q", n, Password(s))
		}
	})
}
