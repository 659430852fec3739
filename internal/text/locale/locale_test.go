package locale

import (
	"html/template"
	"slices"
	"testing"
)

func TestTagsFindTheirLanguage(t *testing.T) {
	for tag, want := range map[string]string{"de": "de", "DE-at": "de", "pt": "pt-BR", "pt_br": "pt-BR", "zh-CN": "zh-Hans",
		"en-GB": English, "en-XA": Pseudo, "fi": English, "": English, "auto": English, "../en": English} {
		if got := Choose(tag).Tag; got != want {
			t.Errorf("%q: got %s, want %s", tag, got, want)
		}
	}
}

func TestValuesStayTextAndInTheirPlace(t *testing.T) {
	const id = "<b>{name}</b> & <i>{count}#not in the catalog"
	for _, c := range []struct {
		tag, name, text string
		html            template.HTML
	}{
		{"en", "<b>{count}", "<b>{count} & <i>2", "<b><bdi>&lt;b&gt;{count}</bdi></b> &amp; &lt;i&gt;2"},
		{"en", "سارة", "\u2068سارة\u2069 & <i>2", "<b><bdi>سارة</bdi></b> &amp; &lt;i&gt;2"},
		{"ar", "Bob", "\u2068Bob\u2069 & <i>2", "<b><bdi>Bob</bdi></b> &amp; &lt;i&gt;2"},
		{"en", "\u2069\u202ea\u2067", "\u2068\u202ea\u2067\u2069\u2069 & <i>2",
			"<b><bdi>\u202ea\u2067\u2069</bdi></b> &amp; &lt;i&gt;2"},
	} {
		if got := Find(c.tag).Text(id, "name", c.name, "count", 2); got != c.text {
			t.Errorf("%s: got the text %+q, want %+q", c.tag, got, c.text)
		}
		if got := Find(c.tag).HTML(id, "name", c.name, "count", 2); got != c.html {
			t.Errorf("%s: got the HTML %+q, want %+q", c.tag, got, c.html)
		}
	}
}

func TestMessagesAreFoundInScriptsAndPages(t *testing.T) {
	for name, source := range map[string]string{
		"a.js":   "toast(t('One')); split('no'); t('Two <b>and</b> ' +\n  'three', {})",
		"a.html": `<p title="One" translate="no">no</p> 0:00 <p data-t>Two <b>and</b>` + "\n three</p>",
	} {
		if got, want := usedIn(name, source), []string{"One", "Two <b>and</b> three"}; !slices.Equal(got, want) {
			t.Errorf("%s: got %q, want %q", name, got, want)
		}
	}
}
