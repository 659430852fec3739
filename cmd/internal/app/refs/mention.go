package refs

import (
	"regexp"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/text/plain"
)

// mention is a span of text, including the @, and the accounts that it matches.
type mention struct {
	from, to int
	who      []ident.AccountID
}

// maxMentionSigns bounds the work for a text that consists of @ signs.
const maxMentionSigns = 1000

// findMentions finds the mentions in a text. After an @ it takes the longest whole name, or else a first
// name, ignoring case. Nicknames take precedence. An @ inside a word, as in a mail address, is not a mention.
func findMentions(text string, people []Named) (out []mention) {
	signs, done := 0, 0
	for i, r := range text {
		if i < done || r != '@' && r != '＠' {
			continue
		}
		before, _ := utf8.DecodeLastRuneInString(text[:i])
		if inWord(before) || plain.JoinsWords(before) && mailDomain.MatchString(text[i:]) {
			continue
		}
		if signs++; signs > maxMentionSigns {
			break
		}
		if m := mentionAt(i, text, people); len(m.who) > 0 {
			out, done = append(out, m), m.to
		}
	}
	return out
}

var mailDomain = regexp.MustCompile(`^@[\w-]{1,63}\.\w`)

// mentionAt matches the name after the @ at from. If a contact renames themselves to another's first name
// after being accepted, both match, so the name cannot be hijacked.
func mentionAt(from int, text string, people []Named) mention {
	nick := func(p *Named) string { return p.Nick }
	name := func(p *Named) string { return p.Name }
	known := func(p *Named) string {
		if p.Known != p.Name {
			return ""
		}
		return p.Name
	}
	first := func(of func(*Named) string) func(*Named) string {
		return func(p *Named) string {
			word, _, _ := strings.Cut(of(p), " ")
			return word
		}
	}
	m := mention{from: from}
	for _, names := range [][]func(*Named) string{{nick}, {first(nick)}, {known}, {name, first(known)},
		{first(name)}} {
		for _, of := range names {
			m = m.longest(text, people, of)
		}
		if len(m.who) > 0 {
			break
		}
	}
	return m
}

// longest extends m with the people whose names are the longest match at m.from.
func (m mention) longest(text string, people []Named, name func(*Named) string) mention {
	for i := range people {
		p, name := &people[i], name(&people[i])
		_, sign := utf8.DecodeRuneInString(text[m.from:])
		rest, ok := cutFold(text[m.from+sign:], name)
		if next, _ := utf8.DecodeRuneInString(rest); !ok || name == "" || rest != "" && inWord(next) {
			continue
		}
		switch to := len(text) - len(rest); {
		case to > m.to:
			m.to, m.who = to, []ident.AccountID{p.ID}
		case to == m.to && !slices.Contains(m.who, p.ID):
			m.who = append(m.who, p.ID)
		}
	}
	return m
}

// inWord reports whether r continues a word. In scripts without spaces any letter can begin the next.
func inWord(r rune) bool {
	return (unicode.IsLetter(r) || unicode.IsDigit(r) || r == '_') && !plain.JoinsWords(r)
}

// cutFold is strings.CutPrefix, ignoring case.
func cutFold(s, prefix string) (rest string, ok bool) {
	n := 0
	for range prefix {
		_, size := utf8.DecodeRuneInString(s[n:])
		n += size
	}
	if !strings.EqualFold(s[:n], prefix) {
		return s, false
	}
	return s[n:], true
}

// Mentioned returns the accounts that a text mentions, each once, and the ambiguous mentions.
func Mentioned(text string, people []Named) (who []ident.AccountID, unclear []string) {
	seen := map[ident.AccountID]bool{}
	for _, m := range findMentions(text, people) {
		switch {
		case len(m.who) > 1:
			unclear = append(unclear, text[m.from:m.to])
		case !seen[m.who[0]] && len(who) < client.MaxMentions:
			seen[m.who[0]] = true
			who = append(who, m.who[0])
		}
	}
	return who, unclear
}

// Highlight applies paint to each mention.
func Highlight(text string, people []Named, paint func(string) string) string {
	var b strings.Builder
	at := 0
	for _, m := range findMentions(text, people) {
		b.WriteString(text[at:m.from] + paint(text[m.from:m.to]))
		at = m.to
	}
	return b.String() + text[at:]
}

// MentionSpans returns the start and the end of each unambiguous mention of one of people in text.
func MentionSpans(text string, people []Named) (spans [][2]int) {
	for _, m := range findMentions(text, people) {
		if len(m.who) == 1 {
			spans = append(spans, [2]int{m.from, m.to})
		}
	}
	return spans
}
