package refs

import (
	"regexp"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/text/naming"
	"github.com/starling-swarm/starling/internal/text/plain"
)

// mention is a span of text, including the @, and the accounts that it matches.
type mention struct {
	from, to int
	who      []ident.AccountID
	chosen   bool // the user has picked all of who from a list
}

// maxMentionSigns bounds the work for a text that consists of @ signs.
const maxMentionSigns = 1000

// maxMarkup is the number of bytes around a mention in which a run of underscores must end.
const maxMarkup = 16

// findMentions finds the mentions in a text. After an @ it takes the longest whole name, or else a first
// name, ignoring case. Nicknames take precedence. An @ inside a word, as in a mail address, is not a mention.
// The own names of chosen, a part of people, take precedence over all but longer nicknames.
func findMentions(text string, people, chosen []Named) (out []mention) {
	signs, done := 0, 0
	for i, r := range text {
		if i < done || r != '@' && r != '＠' {
			continue
		}
		// Underscores at the edge of a word are italics.
		before, _ := utf8.DecodeLastRuneInString(strings.TrimRight(text[max(i-maxMarkup, 0):i], "_"))
		if inWord(before) && i != done || plain.JoinsWords(before) && mailDomain.MatchString(text[i:]) {
			continue
		}
		if signs++; signs > maxMentionSigns {
			break
		}
		if isLiteral(text, i) {
			continue
		}
		m := mention{from: i, chosen: true}.longest(text, chosen, (*Named).OwnName)
		byNick := mention{from: i}.longest(text, people, nickOf)
		if len(m.who) == 0 || byNick.to > m.to {
			m = mentionAt(i, text, people)
		}
		if len(m.who) > 0 {
			out, done = append(out, m), m.to
		}
	}
	return out
}

// isLiteral reports whether the byte at i is in a web address, a path, or backquotes.
func isLiteral(text string, i int) bool {
	word := text[strings.LastIndexFunc(text[:i], unicode.IsSpace)+1 : i]
	if strings.Contains(word, "://") || strings.HasSuffix(word, "/") && !strings.ContainsAny(word, "@＠") {
		return true
	}
	return strings.Count(text[:i], "`")%2 == 1 && strings.Contains(text[i:], "`")
}

func nickOf(p *Named) string { return p.Nick }

var mailDomain = regexp.MustCompile(`^@[\w-]{1,63}\.\w`)

// mentionAt matches the name after the @ at from. If a contact renames themselves to another's first name
// after being accepted, both match, so the name cannot be hijacked.
func mentionAt(from int, text string, people []Named) mention {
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
	// A part of a nickname yields to a longer whole name.
	partOfNick := first(nickOf)
	if whole := m.longest(text, people, name); whole.to > m.longest(text, people, partOfNick).to {
		partOfNick = nickOf
	}
	for _, names := range [][]func(*Named) string{{nickOf}, {partOfNick}, {known}, {name, first(known)},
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
		next, _ := utf8.DecodeRuneInString(strings.TrimLeft(rest[:min(len(rest), maxMarkup)], "_"))
		if !ok || name == "" || inWord(next) {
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
	return (unicode.IsLetter(r) || unicode.IsDigit(r)) && !plain.JoinsWords(r)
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

// OwnName returns the name by which others know the account, which is never the user's nickname for it.
func (p *Named) OwnName() string {
	if p.Name == "" {
		return ShortAccount(p.ID)
	}
	return plain.Line(p.Name)
}

// Mentions is a text for others to read, and the accounts that it mentions.
type Mentions struct {
	Text    string            // with own names in the place of the user's nicknames
	Who     []ident.AccountID // each once
	Unclear []string          // the mentions that match several people
	Private []string          // those of Unclear that are nicknames, and so are still in Text
	All     bool              // it has @all, which is not the beginning of a longer name
}

// Everybody has the name that mentions all members of a group.
var Everybody = Named{Called: naming.Called{Name: "all", Known: "all"}}

// ResolveMentions finds the people whom a text mentions. chosen lists those that the user has picked from a list, which
// tells namesakes apart. They count only if the text has their names.
func ResolveMentions(text string, people []Named, chosen []ident.AccountID) (out Mentions) {
	picked := slices.DeleteFunc(slices.Clone(people), func(p Named) bool { return !slices.Contains(chosen, p.ID) })
	var public strings.Builder
	copied := 0
	found := findMentions(text, people, picked)
	out.All = slices.ContainsFunc(findMentions(text, []Named{Everybody}, nil), func(all mention) bool {
		return !slices.ContainsFunc(found, func(m mention) bool { return m.from == all.from && m.to > all.to })
	})
	for _, m := range found {
		if len(m.who) > 1 && !m.chosen {
			out.Unclear = append(out.Unclear, text[m.from:m.to])
			if !slices.ContainsFunc(people, func(p Named) bool { return slices.Contains(m.who, p.ID) && !m.isNickname(text, p) }) {
				out.Private = append(out.Private, text[m.from:m.to])
			}
			continue
		}
		for _, id := range m.who {
			if !slices.Contains(out.Who, id) && len(out.Who) < client.MaxMentions {
				out.Who = append(out.Who, id)
			}
		}
		p := people[slices.IndexFunc(people, func(p Named) bool { return p.ID == m.who[0] })]
		if !m.chosen && m.isNickname(text, p) {
			public.WriteString(text[copied:m.from] + "@" + p.OwnName())
			copied = m.to
		}
	}
	out.Text = public.String() + text[copied:]
	return out
}

// isNickname reports whether others would not recognize p by the mention.
func (m mention) isNickname(text string, p Named) bool {
	p.Nick = ""
	return mentionAt(m.from, text, []Named{p}).to < m.to
}

// Highlight applies paint to each mention.
func Highlight(text string, people []Named, paint func(string) string) string {
	var b strings.Builder
	at := 0
	for _, m := range findMentions(text, people, nil) {
		b.WriteString(text[at:m.from] + paint(text[m.from:m.to]))
		at = m.to
	}
	return b.String() + text[at:]
}

// MentionSpans returns the start and the end of each mention of one of people in text.
func MentionSpans(text string, people []Named) (spans [][2]int) {
	for _, m := range findMentions(text, people, nil) {
		spans = append(spans, [2]int{m.from, m.to})
	}
	return spans
}
