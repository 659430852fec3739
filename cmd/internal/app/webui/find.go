package webui

import (
	"slices"
	"strings"

	"github.com/starling-swarm/starling/client"
)

// findPage is how many more matches the search of a chat reads when the user steps past the last one.
const findPage = 100

// finding is the state of the search within the open conversation.
type finding struct {
	text    string
	matches []int64 // Seqs, newest first
	more    bool    // older ones may match too
	at      int     // index of the one that is shown
}

// startFinding searches the open conversation, and shows the newest match.
func (k *call) startFinding(v *view) {
	v.find = finding{text: strings.TrimSpace(k.args.Get("text"))}
	if v.find.text != "" && v.Conversation != "" {
		k.readMatches(v, findPage)
		k.showMatch(v)
	}
}

// findNext shows the next older match, or with the argument "newer" the next newer one.
func (k *call) findNext(v *view) {
	f := &v.find
	if len(f.matches) == 0 {
		return
	}
	// Messages may have come or gone since the last step.
	shown, before := f.matches[f.at], f.at
	k.readMatches(v, (f.at+1)/findPage*findPage+findPage)
	f.at = slices.Index(f.matches, shown)
	switch {
	case k.args.Has("newer") && f.at < 0:
		f.at = before - 1
	case k.args.Has("newer"):
		f.at--
	case f.at < 0:
		f.at = before
	default:
		f.at++
	}
	f.at = max(0, min(f.at, len(f.matches)-1))
	k.showMatch(v)
}

func (k *call) readMatches(v *view, limit int) {
	// What cannot be searched for has no matches.
	found, _ := k.c.Search(k.ctx, client.Search{Text: v.find.text, Conversation: v.Conversation, Limit: limit + 1})
	v.find.matches, v.find.more = nil, len(found) > limit
	for _, m := range found[:min(len(found), limit)] {
		v.find.matches = append(v.find.matches, m.Seq)
	}
}

func (k *call) showMatch(v *view) {
	if len(v.find.matches) > 0 {
		v.anchor, v.firstNew = v.find.matches[v.find.at], 0
		k.tab.command("reveal", map[string]any{"seq": v.anchor, "flash": true})
	}
}

// foundState returns what the bar of the search shows; see find.js.
func (p *page) foundState() map[string]any {
	f := p.find
	state := map[string]any{"count": "", "newer": f.at > 0, "older": f.more || f.at+1 < len(f.matches)}
	switch {
	case f.more:
		state["count"] = p.T("{number} of over {total}", "number", f.at+1, "total", len(f.matches))
	case len(f.matches) > 0:
		state["count"] = p.T("{number} of {total}", "number", f.at+1, "total", len(f.matches))
	case f.text != "":
		state["count"] = p.T("Not found")
	}
	return state
}

// markFound marks the words of the search in a message that matches.
func (p *page) markFound(b *bubble) {
	i := slices.Index(p.find.matches, b.Seq)
	if i < 0 {
		return
	}
	b.IsFound = i == p.find.at
	var mark func([]span)
	mark = func(all []span) {
		for i := range all {
			all[i].Found = highlight(all[i].Text, p.find.text)
			mark(all[i].Inner)
		}
	}
	mark(b.Spans)
}
