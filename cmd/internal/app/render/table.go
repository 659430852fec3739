package render

import (
	"fmt"
	"io"
	"strings"
)

// A Table has aligned columns under a heading.
type Table struct {
	head []string
	rows [][]string
}

// NewTable returns a table with a heading and no rows.
func NewTable(head ...string) *Table { return &Table{head: head} }

// Row adds a row with at most as many cells as the heading. It makes the text printable and collapses spaces,
// so that one cell cannot look like two.
func (t *Table) Row(cells ...string) {
	for i, c := range cells {
		cells[i] = Printable(strings.Join(strings.Fields(c), " "))
	}
	t.rows = append(t.rows, cells)
}

// Write prints the table.
func (t *Table) Write(w io.Writer) {
	width := make([]int, len(t.head))
	for _, r := range append([][]string{t.head}, t.rows...) {
		for i, c := range r {
			width[i] = max(width[i], Width(c))
		}
	}
	st := StyleFor(w)
	line := func(cells []string, paint func(string) string) {
		var b strings.Builder
		for i, c := range cells {
			b.WriteString(paint(c))
			if i < len(cells)-1 {
				b.WriteString(strings.Repeat(" ", width[i]-Width(c)+2))
			}
		}
		fmt.Fprintln(w, strings.TrimRight(b.String(), " "))
	}
	line(t.head, st.Dim)
	for _, r := range t.rows {
		line(r, func(c string) string { return c })
	}
}
