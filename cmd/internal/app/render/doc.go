// Package render formats text, tables, times and colours for a terminal.
//
// Text from other people must go through Printable or PrintableText, so that it cannot move the cursor,
// change colours or hide output. Tables do this themselves. Colour is never the only cue, and a Style for a
// writer that is not a terminal adds none.
//
// The package depends on no Starling types.
package render
