package webui

import (
	"html/template"
	"io/fs"
	"sync"

	"github.com/starling-swarm/starling/cmd/internal/app/service"
	"github.com/starling-swarm/starling/internal/text/locale"
)

// msg marks the ID of a message that is translated later, so that the catalog's test finds it.
func msg(id string) string { return id }

// language returns the language of the call's tab or, without a tab, that of notifications.
func (k *call) language() *locale.Language {
	if k.tab == nil {
		return locale.Choose(k.preference(service.LanguageSetting), k.preference(prefLanguage))
	}
	return k.tab.language()
}

func (t *tab) language() *locale.Language {
	if l := t.shownIn.Load(); l != nil {
		return l
	}
	return locale.Choose()
}

// T returns a message as text; see locale.Language.Text.
func (k *call) T(id string, args ...any) string { return k.language().Text(id, args...) }

// H returns a message as HTML, like the function T of the templates.
func (k *call) H(id string, args ...any) template.HTML { return k.language().HTML(id, args...) }

// background returns a call for work that no tab has asked for.
func (a *account) background() *call { return &call{account: a, ctx: a.ctx} }

// chooseLanguage applies the setting to the tab, and reports whether its language has changed. While the profile is
// locked, the setting that the page remembers applies.
func (p *page) chooseLanguage() bool {
	t := p.tab
	if p.account != nil {
		t.chosenLanguage = p.preference(service.LanguageSetting)
		t.srv.mu.Lock()
		inUse := t.srv.lastUsed == t
		t.srv.mu.Unlock()
		if own := locale.Choose(t.browserLanguage); inUse && own != locale.Choose(p.preference(prefLanguage)) {
			_ = p.c.SetPreference(p.ctx, prefLanguage, own.Tag) // the next rendering tries again
		}
	}
	now := locale.Choose(t.chosenLanguage, t.browserLanguage)
	t.command("language", t.chosenLanguage)
	return t.shownIn.Swap(now) != now
}

// followPreferences redraws the tabs when a command changes the language.
func (a *account) followPreferences() {
	for known := ""; ; {
		changed := a.c.PreferencesChanged()
		if now := a.preference(service.LanguageSetting); now != known {
			known = now
			a.srv.redraw()
		}
		select {
		case <-changed:
		case <-a.ctx.Done():
			return
		}
	}
}

// LockedNotice returns the notification for a profile that waits for its password. Its setting cannot be read yet.
func LockedNotice(tag string) string {
	return wording{Language: locale.Choose(tag)}.T("Enter your password to receive messages")
}

// languageChoice is a value of the setting language.
type languageChoice struct {
	Tag, Name string
	Chosen    bool
}

// Languages returns the choices for the setting language.
func (p *page) Languages() []languageChoice {
	chosen := locale.Find(p.tab.chosenLanguage)
	all := []languageChoice{{"auto", p.T("Follow the browser"), chosen == nil}}
	for _, l := range locale.Languages() {
		all = append(all, languageChoice{l.Tag, l.Name(), l == chosen})
	}
	return all
}

// IsEnglish reports whether the page is in English, the only language of the names of emoji.
func (p *page) IsEnglish() bool { return p.language().Tag == locale.English }

// parsedTemplates holds a function that returns the templates, for each language that is in use.
var parsedTemplates sync.Map

// templates returns the templates in a language.
func templates(l *locale.Language) *template.Template {
	parse, ok := parsedTemplates.Load(l)
	if !ok {
		parse, _ = parsedTemplates.LoadOrStore(l, sync.OnceValue(func() *template.Template {
			set := template.New("").Funcs(functions).Funcs(wording{Language: l}.functions())
			return template.Must(set.ParseFS(templateFiles, "templates/*.html"))
		}))
	}
	return parse.(func() *template.Template)()
}

// scriptMessages returns static/messages.js. The web app has it from its build.
func scriptMessages() ([]byte, error) {
	sources := map[string][]byte{}
	names, _ := fs.Glob(staticFiles, "static/*") // the pattern is valid
	for _, name := range names {
		sources[name], _ = staticFiles.ReadFile(name) // it is embedded
	}
	script, err := locale.Script(locale.Files(), sources)
	return []byte("export " + script), err
}
