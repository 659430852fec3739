package onion

import "testing"

func TestDeprecatedCellsCountsMSGCells(t *testing.T) {
	for n, want := range map[int]int{0: 1, DataSize: 2, 4 * DataSize: 6, MaxMessage + 1: 0} {
		if got := Cells(n); got != want {
			t.Errorf("Cells(%d): got %d, want %d", n, got, want)
		}
	}
}
