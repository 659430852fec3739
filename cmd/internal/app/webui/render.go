package webui

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"hash/maphash"
	"net/url"
	"regexp"
	"slices"

	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
	"github.com/starling-swarm/starling/internal/contain"
	"github.com/starling-swarm/starling/internal/fault"
)

// view is what one tab shows.
type view struct {
	Conversation string // "": none
	Page         string // a section of the settings, shown instead of the conversation
	Panel        string // beside the conversation: details, members, or a tab of the gallery
	Folder       string // of the list: archived or requests
	Search       string
	Rows         int // conversations in the list beyond the first page

	Dialog     string     // the template's name after "dialog-"
	DialogArgs url.Values // what opened it, or what an action gave it

	Reply, Edit string   // reference of the message that the composer quotes or changes
	Selected    []string // references of messages
	Playing     string   // reference of the message whose sound plays, in any conversation

	PanelPages   int // of the gallery or the members, beyond the first
	MemberSearch string
	UserPages    int // of the server's users, beyond the first
	UserSearch   string
	find         finding // in the open conversation

	parked     map[string]composing // of the conversations that are not open
	anchor     int64                // Seq of the message that the window is centred on; 0: it ends with the newest
	window     []int64              // Seqs that were rendered last
	firstNew   int64                // Seq of the message below the line "unread"
	newCount   int
	unfolded   []int64 // Seqs of the folded messages that the user has opened
	generation int     // counts dialogs, so that a new one starts with empty fields
}

// composing is the Reply and the Edit of a conversation.
type composing struct{ reply, edit string }

type patch = sessionapi.PagePatch

// A fragment is a template that yields one element.
type fragment struct {
	key, template string
	data          any
}

// replaceable is the data of a fragment that must not vanish if its template fails.
type replaceable interface {
	substitute() any // data for the same template that has no text from others
}

type sentFragment struct {
	key string
	sum uint64
}

var hashSeed = maphash.MakeSeed()

// render returns the patches for the parts of the page that differ from what the tab has.
func (t *tab) render(dirty parts) (patches []patch) {
	k, done := t.begin(t.ctx, nil)
	defer done()
	defer k.prioritize()()
	p := &page{call: k, view: &t.view}
	put := func(container string, fragments ...fragment) {
		if changed, ok := t.diff(container, fragments); ok {
			patches = append(patches, changed)
		}
	}
	one := func(container, name string) { put(container, fragment{name, name, p}) }
	if p.chooseLanguage() {
		t.stale.addAll()
		dirty = everything
	}
	p.load()
	p.runErrand()
	if p.Start.Step != "" {
		if k.account == nil && p.Start.Step != "busy" {
			t.view = view{}
		}
		for container := range t.sent {
			if container != "start" {
				put(container)
			}
		}
		one("start", "start-"+p.Start.Step)
		t.command("state", map[string]any{"screen": "start", "step": p.Start.Step, "theme": p.Pref(prefTheme)})
		return patches
	}
	if dirty&thread != 0 {
		t.srv.failures.Try("render the conversation", func() { put("rows", p.rows()...) })
	}
	if dirty&frame != 0 {
		put("start")
		put("call", p.callFragments()...)
		put("menus", p.menus()...)
		for _, container := range []string{"banners", "side", "head", "notice", "foot", "page", "details"} {
			put(container, fragment{t.view.Conversation + t.view.Page, container, p})
		}
		if name := "dialog-" + t.view.Dialog; templates(t.language()).Lookup(name) != nil {
			put("dialog", fragment{name + string(rune('a'+t.view.generation%26)), name, p})
		} else {
			put("dialog")
		}
		t.command("state", p.state())
	}
	if dirty&list != 0 {
		t.srv.failures.Try("render the list", func() { put("list", p.list()...) })
	}
	return patches
}

// diff renders the fragments of a container. A template that fails, because its subject is gone, yields none.
func (t *tab) diff(container string, fragments []fragment) (p patch, changed bool) {
	before := map[string]uint64{}
	for _, f := range t.sent[container] {
		before[f.key] = f.sum
	}
	p = patch{ID: container, Keys: []string{}, HTML: map[string]string{}}
	var now []sentFragment
	var buf bytes.Buffer
	drawn := snapshots{}
	for _, f := range fragments {
		unchanged := drawn.note(f, t.cache.drawn[container])
		if sum, sent := before[f.key]; sent && unchanged {
			now, p.Keys = append(now, sentFragment{f.key, sum}), append(p.Keys, f.key)
			continue
		}
		ok := t.execute(&buf, f.template, f.data)
		if data, can := f.data.(replaceable); can && !ok {
			ok = t.execute(&buf, f.template, data.substitute())
		}
		if !ok {
			continue
		}
		html := bytes.TrimSpace(buf.Bytes())
		if len(html) == 0 {
			continue
		}
		sum := maphash.Bytes(hashSeed, html)
		now, p.Keys = append(now, sentFragment{f.key, sum}), append(p.Keys, f.key)
		if before[f.key] != sum {
			p.HTML[f.key] = string(html)
		}
	}
	sent, known := t.sent[container]
	t.sent[container] = now
	t.cache.drawn[container] = drawn
	return p, !known || !slices.Equal(now, sent)
}

// templatePlace matches the file and position with which the error of a template begins. The rest of the error can quote
// a message.
var templatePlace = regexp.MustCompile(`^template: \w+\.html:\d+:\d+`)

// execute replaces the content of buf with the output of a template, and reports whether that succeeded.
func (t *tab) execute(buf *bytes.Buffer, name string, data any) bool {
	buf.Reset()
	err := contain.Run(func() error { return templates(t.language()).ExecuteTemplate(buf, name, data) })
	if err == nil || errors.Is(err, fault.NotFound) || errors.Is(err, context.Canceled) {
		return err == nil
	}
	cause := cmp.Or(templatePlace.FindString(err.Error()), name)
	if p, ok := errors.AsType[*contain.Panic](err); ok {
		cause = p.Error()
	}
	t.srv.failures.Note("template not rendered", cause)
	return false
}
