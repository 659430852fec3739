package locale

import (
	"fmt"
	"html"
	"html/template"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/unicode/bidi"
)

// special matches the parts of a message that are not text.
var special = regexp.MustCompile(`\{[a-z]+\}|</?b>`)

// A piece of a message has one of its fields set.
type piece struct{ text, placeholder, tag string }

func parse(pattern string) (pieces []piece) {
	done := 0
	for _, at := range special.FindAllStringIndex(pattern, -1) {
		pieces = append(pieces, piece{text: pattern[done:at[0]]})
		if found := pattern[at[0]:at[1]]; found[0] == '<' {
			pieces = append(pieces, piece{tag: found})
		} else {
			pieces = append(pieces, piece{placeholder: strings.Trim(found, "{}")})
		}
		done = at[1]
	}
	return append(pieces, piece{text: pattern[done:]})
}

// valueOf returns the value that follows a name in args, or nil.
func valueOf(args []any, name string) any {
	for i := 0; i+1 < len(args); i += 2 {
		if args[i] == name {
			return args[i+1]
		}
	}
	return nil
}

func (l *Language) pieces(id string, args []any) []piece {
	pattern := l.pattern(id, valueOf(args, "count"))
	if known, ok := l.parsed.Load(pattern); ok {
		return known.([]piece)
	}
	pieces := parse(pattern)
	l.parsed.Store(pattern, pieces)
	return pieces
}

// Text returns a message as plain text. args are pairs of a placeholder's name and its value. Strings are isolated,
// so that their direction does not affect the sentence.
func (l *Language) Text(id string, args ...any) string {
	var b strings.Builder
	for _, p := range l.pieces(id, args) {
		b.WriteString(p.text)
		if p.placeholder == "" {
			continue
		}
		switch value := valueOf(args, p.placeholder).(type) {
		case string:
			b.WriteString(l.Isolate(value))
		default:
			fmt.Fprint(&b, value)
		}
	}
	return b.String()
}

// HTML is Text for a page. It escapes the message, and all values that are not template.HTML.
func (l *Language) HTML(id string, args ...any) template.HTML {
	var b strings.Builder
	for _, p := range l.pieces(id, args) {
		b.WriteString(html.EscapeString(p.text))
		b.WriteString(p.tag)
		if p.placeholder == "" {
			continue
		}
		switch value := valueOf(args, p.placeholder).(type) {
		case template.HTML:
			b.WriteString(string(value))
		case string:
			b.WriteString("<bdi>" + html.EscapeString(balanced(value)) + "</bdi>")
		default:
			b.WriteString(html.EscapeString(fmt.Sprint(value)))
		}
	}
	return template.HTML(b.String())
}

// Unicode's controls for text that finds its own direction.
const (
	firstIsolate = '\u2066'
	beginIsolate = '\u2068'
	endIsolate   = '\u2069'
)

// Isolate returns text in a form that cannot reorder a sentence of the language. It adds nothing if both run from left
// to right, because some systems draw the controls.
func (l *Language) Isolate(text string) string {
	if !l.isRightToLeft() && !strings.ContainsFunc(text, affectsDirection) {
		return text
	}
	return string(beginIsolate) + balanced(text) + string(endIsolate)
}

func affectsDirection(r rune) bool {
	if r < utf8.RuneSelf {
		return false
	}
	properties, _ := bidi.LookupRune(r)
	return slices.Contains([]bidi.Class{bidi.R, bidi.AL, bidi.AN}, properties.Class()) || properties.Class() >= bidi.Control
}

// balanced returns text with an end for each of its isolates and no others, so that it cannot leave one around it.
func balanced(text string) string {
	depth := 0
	kept := strings.Map(func(r rune) rune {
		switch {
		case r == endIsolate && depth == 0:
			return -1
		case r == endIsolate:
			depth--
		case r >= firstIsolate && r <= beginIsolate:
			depth++
		}
		return r
	}, text)
	return kept + strings.Repeat(string(endIsolate), depth)
}

// pseudo returns a message in the language Pseudo. It has no letter of ASCII outside its placeholders and tags.
func pseudo(pattern string) string {
	accented := []rune("áƀçďéƒğĥíĵķĺɱñóƥɋŕšťúṽŵẋýžÁƁÇĎÉƑĞĤÍĴĶĹṀÑÓƤɊŔŠŤÚṼŴẊÝŽ")
	const letters = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ"
	var b strings.Builder
	for _, p := range parse(pattern) {
		for _, r := range p.text {
			i := strings.IndexRune(letters, r)
			switch {
			case i < 0:
				b.WriteRune(r)
			case strings.ContainsRune("aeiou", r):
				b.WriteString(strings.Repeat(string(accented[i]), 2))
			default:
				b.WriteRune(accented[i])
			}
		}
		b.WriteString(p.tag)
		if p.placeholder != "" {
			b.WriteString("{" + p.placeholder + "}")
		}
	}
	return "[" + b.String() + "]"
}
