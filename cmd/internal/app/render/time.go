package render

import (
	"fmt"
	"time"
)

// Seconds formats a duration in milliseconds or, from one second on, in seconds.
func Seconds(d time.Duration) string {
	switch {
	case d < 10*time.Millisecond:
		return fmt.Sprintf("%.1f ms", float64(d)/float64(time.Millisecond))
	case d < time.Second:
		return fmt.Sprintf("%d ms", d.Milliseconds())
	}
	return fmt.Sprintf("%.1f s", d.Seconds())
}

// Ago formats the age of t for a table.
func Ago(t, now time.Time) string {
	if t.IsZero() {
		return "never"
	}
	switch d := now.Sub(t); {
	case d < time.Minute:
		return "now"
	case d < time.Hour:
		return fmt.Sprintf("%d min ago", int(d.Minutes()))
	case d < 48*time.Hour:
		return fmt.Sprintf("%d h ago", int(d.Hours()))
	default:
		return t.In(now.Location()).Format(time.DateOnly)
	}
}

// Day formats a time that is only precise to the day.
func Day(t, now time.Time) string {
	day := t.UTC().Format(time.DateOnly)
	switch {
	case t.IsZero():
		return "never"
	case day == now.UTC().Format(time.DateOnly):
		return "today"
	}
	return day
}

// Clock formats a past time in now's zone. It includes the date unless that is today.
func Clock(t, now time.Time) string {
	t = t.In(now.Location())
	if t.YearDay() == now.YearDay() && t.Year() == now.Year() {
		return t.Format("15:04:05")
	}
	return t.Format("2006-01-02 15:04")
}

// Until is like Clock for a future time.
func Until(t, now time.Time) string {
	t = t.In(now.Location())
	if t.Format(time.DateOnly) == now.Format(time.DateOnly) {
		return t.Format("15:04")
	}
	return t.Format("2006-01-02 15:04")
}

// Minute formats t as a date and time of day in the given zone.
func Minute(t time.Time, zone *time.Location) string { return t.In(zone).Format("2006-01-02 15:04") }

// Milliseconds is Seconds for a number of milliseconds.
func Milliseconds(ms float64) string { return Seconds(time.Duration(ms * float64(time.Millisecond))) }
