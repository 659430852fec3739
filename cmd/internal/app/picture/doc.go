// Package picture draws pictures in a terminal: with kitty graphics or sixels where available, and otherwise
// with coloured half blocks.
//
// Pictures are untrusted, so none of their bytes reach the terminal. They are decoded within limits, scaled
// and encoded again.
//
// A command queries its terminal once with Ask and draws at the cursor with Screen.Paint. Chat leaves both to
// bubbletea.
package picture
