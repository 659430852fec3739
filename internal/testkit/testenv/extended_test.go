package testenv

import (
	"cmp"
	"flag"
	"testing"
)

// A verdict records the first call that would have ended a test.
type verdict struct {
	testing.TB
	name, end string
}

func (v *verdict) Name() string { return v.name }
func (v *verdict) Skip(...any)  { v.end = cmp.Or(v.end, "skip") }
func (v *verdict) Fatal(...any) { v.end = cmp.Or(v.end, "fail") }

func TestExtendedRunsWhenSelectedOrLong(t *testing.T) {
	set := func(name, value string) {
		if err := flag.Set(name, value); err != nil {
			t.Fatal(err)
		}
	}
	for _, name := range []string{"test.run", "test.short"} {
		defer set(name, flag.Lookup(name).Value.String())
	}
	for _, row := range []struct{ name, run, short, long, want string }{
		{name: "TestA", want: "skip"},
		{name: "TestA", run: "A", want: "run"},
		{name: "TestA", long: "1", want: "run"},
		{name: "TestA", run: "A", short: "true", want: "skip"},
		{name: "TestA/row", want: "fail"},
	} {
		set("test.run", row.run)
		set("test.short", cmp.Or(row.short, "false"))
		t.Setenv("STARLING_LONG", row.long)
		v := &verdict{TB: t, name: row.name}
		Extended(v)
		if got := cmp.Or(v.end, "run"); got != row.want {
			t.Errorf("%+v: got %s", row, got)
		}
	}
}
