// Package picture draws pictures on terminals: with the graphics of kitty where they are known, with sixels,
// and else with half blocks in colour, two pixels in each cell.
//
// Pictures come from anybody. So nothing of their bytes reaches a terminal: they are decoded within bounds,
// scaled, and painted anew from their pixels.
//
// A command asks its terminal once (Ask) and draws where the cursor is (Screen.Paint). The messenger, which
// lays out its screen itself, leaves both to bubbletea.
package picture
