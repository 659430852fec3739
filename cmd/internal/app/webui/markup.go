package webui

import (
	"cmp"
	"html/template"
	"regexp"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/starling-swarm/starling/cmd/internal/app/refs"
	"github.com/starling-swarm/starling/cmd/internal/app/webpage"
	"github.com/starling-swarm/starling/internal/text/plain"
)

// Styles are marks in a message's plain text, so every client can show it: *bold*, _italic_, ~struck~, `code`
// and ||spoiler||.

// A span is a piece of a message's text.
type span struct {
	Text          string
	Link, Mention bool
	App           template.URL // opens Text in another app; see applinks.go
	Style         string       // of Inner, as a CSS class; "": the span is Text
	Inner         []span
	Card          *person // the account of a contact link
	Found         []hit   // Text, split at the words of a search
}

// markers are tried in order.
var markers = []struct{ mark, style string }{{"```", "block"}, {"`", "mono"}, {"||", "spoiler"}, {"**", "bold"},
	{"*", "bold"}, {"_", "italic"}, {"~~", "struck"}, {"~", "struck"}}

// An atom is a link or a mention. Marks inside it are ordinary characters.
type atom struct {
	start, end int
	link       bool
	app        template.URL // of a link to another app
}

var otherLink = regexp.MustCompile(`(?i)\b(?:starling:[\w/-]+|www\.[\pL\d])`)

// findLinks returns the web addresses, group links and contact links in text.
func findLinks(text string) (found []atom) {
	add := func(start, end int) {
		// A spoiler can end directly before more text.
		if at := strings.Index(text[start:end], "||"); at >= 0 && strings.Contains(text[:start], "||") {
			end = start + at
		}
		if !refs.IsLink(text[start:end]) {
			end = start + len(withoutClosingMarks(text[:start], text[start:end], found))
		}
		if link := text[start:end]; hostOf(link) != "" || opensChat(link) || isUsersInvitation(link) {
			found = append(found, atom{start: start, end: end, link: true})
		}
	}
	for _, at := range webpage.FindLinks(text) {
		add(at[0], at[1])
	}
	const scheme = "https://"
	for _, at := range otherLink.FindAllStringIndex(text, maxOtherLinks) {
		if strings.Contains(text[at[0]:at[1]], ":") {
			add(at[0], at[1])
		} else if before, _ := utf8.DecodeLastRuneInString(text[:at[0]]); !strings.ContainsRune("@./-", before) {
			rest := text[at[0]:min(len(text), at[0]+maxAddress)]
			// An address that ends in "://" is no link, and a later one in rest is not this one.
			if links := webpage.FindLinks(scheme + rest); len(links) > 0 && links[0][0] == 0 {
				add(at[0], at[0]+links[0][1]-len(scheme))
			}
		}
	}
	return found
}

// withoutClosingMarks removes from a link the ends of the styles that begin in the text before it.
func withoutClosingMarks(before, link string, links []atom) string {
	if !strings.ContainsAny(link, "`~_") {
		return link
	}
	// Addresses contain no backquotes, but can end in the other marks.
	open := map[byte]bool{'`': strings.Contains(before, "`"), '~': isOpen(before, "~", links), '_': isOpen(before, "_", links)}
	for link != "" && open[link[len(link)-1]] {
		last := link[len(link)-1]
		link = link[:len(link)-1]
		if last == '_' { // it is never doubled
			open[last] = false
		}
	}
	return link
}

// isOpen reports whether a style has begun in the last line of text, outside its links, and has not ended.
func isOpen(text, mark string, links []atom) bool {
	from := max(0, len(text)-maxAddress) // bounds the work for many links
	from += strings.LastIndexByte(text[from:], '\n') + 1
	for at := len(text) - 1; at >= from; at-- {
		if text[at] != mark[0] {
			continue
		}
		before, _ := utf8.DecodeLastRuneInString(text[:at])
		after, _ := utf8.DecodeRuneInString(text[at+1:])
		begins := isBoundary(before, mark) && !unicode.IsSpace(after)
		ends := at > from && !unicode.IsSpace(before) && at+1 < len(text) && isBoundary(after, mark)
		if (begins || ends) && !slices.ContainsFunc(links, func(a atom) bool { return a.start <= at && at < a.end }) {
			return begins
		}
	}
	return false
}

// Limits on links without a scheme, which bound the work for one message.
const (
	maxOtherLinks = 100
	maxAddress    = 2048 // bytes
)

// opensChat reports whether link is a valid group link or contact link.
func opensChat(link string) bool {
	_, isContact := refs.ContactLink(link)
	return isContact || refs.IsGroupLink(link) && refs.IsLink(link)
}

// spans splits text at its styles, its mentions and, if links is set, its links.
func spans(text string, mentioned []refs.Named, links bool) []span {
	m := markup{text: plain.Text(text), atoms: map[int]atom{}, links: links}
	atoms := findLinks(m.text)
	if links {
		atoms = append(atoms, findAppLinks(m.text)...)
	}
	for _, at := range refs.MentionSpans(m.text, mentioned) {
		atoms = append(atoms, atom{start: at[0], end: at[1]})
	}
	slices.SortStableFunc(atoms, func(a, b atom) int { return cmp.Compare(a.start, b.start) })
	done := 0
	for _, a := range atoms {
		if a.start >= done {
			m.atoms[a.start], done = a, a.end
		}
	}
	return m.parse(0, len(m.text), nil)
}

type markup struct {
	text  string
	atoms map[int]atom // by start
	links bool
}

// parse splits a range of the text, which already has the styles of outer.
func (m markup) parse(from, to int, outer []string) (out []span) {
	unclosed := map[string]int{} // by mark: up to where it is known not to close, which keeps the work linear
	start := from
	emit := func(at int, s span, next int) int {
		out = append(out, span{Text: m.text[start:at]}, s)
		start = next
		return next
	}
	for at := from; at < to; {
		if a, ok := m.atoms[at]; ok && a.end <= to {
			at = emit(at, span{Text: m.text[at:a.end], Link: a.link && m.links, App: a.app,
				Mention: !a.link && a.app == ""}, a.end)
			continue
		}
		mark, style := m.opening(from, at, to)
		if mark == "" || at < unclosed[mark] || slices.Contains(outer, style) {
			at += max(len(mark), 1)
			continue
		}
		begin := at + len(mark)
		end, closed := m.closing(mark, begin, to)
		switch {
		case !closed:
			unclosed[mark], at = end, begin
		case mark[0] == '`':
			at = emit(at, span{Style: style, Inner: []span{{Text: strings.Trim(m.text[begin:end], "\n")}}}, end+len(mark))
		default:
			at = emit(at, span{Style: style, Inner: m.parse(begin, end, append(outer, style))}, end+len(mark))
		}
	}
	return append(out, span{Text: m.text[start:to]})
}

// opening returns the mark that begins a style at a position, if one does.
func (m markup) opening(from, at, to int) (mark, style string) {
	for _, k := range markers {
		if !strings.HasPrefix(m.text[at:to], k.mark) {
			continue
		}
		before, _ := utf8.DecodeLastRuneInString(m.text[from:at])
		after, _ := utf8.DecodeRuneInString(m.text[at+len(k.mark) : to])
		if k.style == "block" || isBoundary(before, k.mark) && !unicode.IsSpace(after) && after != rune(k.mark[0]) {
			return k.mark, k.style
		}
		break
	}
	return "", ""
}

// closing returns where a style ends or, if it does not, where the search ended. Only blocks and spoilers span lines.
func (m markup) closing(mark string, begin, to int) (end int, closed bool) {
	for end = begin; end < to; end++ {
		if a, ok := m.atoms[end]; ok && mark[0] != '`' {
			end = a.end - 1
			continue
		}
		if m.text[end] == '\n' && mark != "```" && mark != "||" {
			break
		}
		if end == begin || !strings.HasPrefix(m.text[end:to], mark) {
			continue
		}
		before, _ := utf8.DecodeLastRuneInString(m.text[:end])
		after, _ := utf8.DecodeRuneInString(m.text[end+len(mark) : to])
		if mark == "```" || !unicode.IsSpace(before) && isBoundary(after, mark) {
			return end, true
		}
	}
	return end, false
}

// isBoundary reports whether r may stand outside a mark. Marks inside a word or a formula are ordinary characters,
// except in scripts that have no spaces. A spoiler must hide its text anywhere.
func isBoundary(r rune, mark string) bool {
	inWord := (unicode.IsLetter(r) || unicode.IsDigit(r)) && !plain.JoinsWords(r)
	return (!inWord || mark == "||") && r != '\\' && r != rune(mark[0])
}

// withoutMarkup returns text without its marks, and with its spoilers hidden.
func withoutMarkup(text string) string {
	if !strings.ContainsAny(text, "*_~`|") {
		return text
	}
	var b strings.Builder
	var write func([]span)
	write = func(all []span) {
		for _, s := range all {
			b.WriteString(s.Text)
			if s.Style == "spoiler" {
				b.WriteString("▒▒▒▒")
			} else {
				write(s.Inner)
			}
		}
	}
	write(spans(text, nil, false))
	return b.String()
}
