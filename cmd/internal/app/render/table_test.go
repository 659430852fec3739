package render

import (
	"bytes"
	"strings"
	"testing"
)

func TestTableAlignsAndNeutralisesCells(t *testing.T) {
	tab := NewTable("NAME", "ID")
	tab.Row("ü\x00x", "1")
	tab.Row("longer", "2")
	var out bytes.Buffer
	tab.Write(&out)
	if want := "NAME    ID\nü\ufffdx     1\nlonger  2\n"; out.String() != want {
		t.Errorf("got %q, want %q", out.String(), want)
	}
}

func TestTablesCountCells(t *testing.T) {
	tab := NewTable("NAME", "ID")
	for _, name := range []string{"山田太郎", "👨‍👩‍👧 four", "e\u0301e\u0301 two", "12345678"} {
		tab.Row(name, "|")
	}
	var out bytes.Buffer
	tab.Write(&out)
	for _, line := range strings.Split(strings.TrimSpace(out.String()), "\n")[1:] {
		if before, _, _ := strings.Cut(line, "|"); Width(before) != 10 {
			t.Errorf("%q: the second column begins after %d cells, want 10", line, Width(before))
		}
	}
}
