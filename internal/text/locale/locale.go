// Package locale translates the graphical client. Commands, logs and JSON stay English.
//
// Each language is one file in messages, in the JSON format of go-i18n. A message's ID is its English text, as the
// source has it. The ID may end in # and a note for translators, which also tells equal texts apart. A message can
// have placeholders such as {name}, and bold parts between <b> and </b>; all else is text. The placeholder {count}
// selects the plural form.
package locale

import (
	"embed"
	"encoding/json"
	"io/fs"
	"path"
	"slices"
	"strings"
	"sync"

	"github.com/nicksnyder/go-i18n/v2/i18n"
	"github.com/nicksnyder/go-i18n/v2/i18n/template"
	"golang.org/x/text/language"
)

//go:embed messages
var files embed.FS

// Tags of the languages that need no translator.
const (
	English = "en"
	// Pseudo is English with accents, in brackets and a third longer. It reveals text that is not in the catalog, and
	// layouts that are too tight.
	Pseudo = "en-XA"
)

// Messages in which a language describes itself.
const (
	nameID      = "English#the name of your language"
	directionID = "ltr#the direction of your script: ltr or rtl"
)

// A Language is the catalog of one language. It is safe for concurrent use.
type Language struct {
	Tag string // BCP 47

	localizer func() *i18n.Localizer
	name      func() string
	parsed    sync.Map // []piece by pattern
	singular  sync.Map // the pattern by ID, for messages without a count
}

var languages = sync.OnceValue(func() (all []*Language) {
	for _, tag := range tagsIn(files) {
		all = append(all, newLanguage(tag))
	}
	return append(all, newLanguage(Pseudo))
})

// tagsIn returns the languages that have a file, with English first.
func tagsIn(tree fs.FS) []string {
	names, _ := fs.Glob(tree, fileOf("*")) // the pattern is valid
	tags := []string{English}
	for _, name := range names {
		if tag := strings.TrimSuffix(path.Base(name), ".json"); tag != English {
			tags = append(tags, tag)
		}
	}
	return tags
}

func fileOf(tag string) string {
	if tag == Pseudo {
		tag = English
	}
	return "messages/" + tag + ".json"
}

// newLanguage reads the language's file only when it is used. The tests show that all files are valid.
func newLanguage(tag string) *Language {
	l := &Language{Tag: tag}
	l.localizer = sync.OnceValue(func() *i18n.Localizer {
		source, _ := files.ReadFile(fileOf(tag))
		bundle := i18n.NewBundle(language.Make(strings.TrimSuffix(path.Base(fileOf(tag)), ".json")))
		bundle.MustParseMessageFileBytes(source, fileOf(tag))
		return i18n.NewLocalizer(bundle)
	})
	l.name = sync.OnceValue(func() string {
		var only struct {
			Name string `json:"English#the name of your language"`
		}
		source, _ := files.ReadFile(fileOf(tag))
		_ = json.Unmarshal(source, &only)
		return only.Name
	})
	return l
}

// Languages returns the languages that users can choose, with English first.
func Languages() []*Language {
	all := languages()
	return slices.Clone(all[:len(all)-1])
}

// Find returns the language with a tag, or else the first with the same primary subtag, or nil.
func Find(tag string) *Language {
	primary := func(tag string) string {
		first, _, _ := strings.Cut(strings.ToLower(tag), "-")
		return first
	}
	tag = strings.ReplaceAll(tag, "_", "-")
	i := slices.IndexFunc(languages(), func(l *Language) bool { return strings.EqualFold(l.Tag, tag) })
	if i < 0 {
		i = slices.IndexFunc(languages(), func(l *Language) bool { return primary(l.Tag) == primary(tag) })
	}
	if i < 0 {
		return nil
	}
	return languages()[i]
}

// Choose returns the language of the first tag that has one, or else English.
func Choose(tags ...string) *Language {
	for _, tag := range tags {
		if l := Find(tag); l != nil {
			return l
		}
	}
	return languages()[0]
}

// Name returns the language's name in that language.
func (l *Language) Name() string { return l.name() }

func (l *Language) isRightToLeft() bool { return l.pattern(directionID, nil) == "rtl" }

// pattern returns a message with its placeholders, in the form for count unless that is nil. A message that the
// language lacks is in English.
func (l *Language) pattern(id string, count any) string {
	if known, ok := l.singular.Load(id); ok && count == nil {
		return known.(string)
	}
	// After an error, the text is the form "other" or empty.
	text, _ := l.localizer().Localize(&i18n.LocalizeConfig{MessageID: id, PluralCount: count,
		TemplateParser: template.IdentityParser{}})
	switch {
	case text == "" && l.Tag != English:
		text = Choose().pattern(id, count)
	case text == "":
		text, _, _ = strings.Cut(id, "#")
	case l.Tag == Pseudo && id != directionID:
		text = pseudo(text)
	}
	if count == nil {
		l.singular.Store(id, text)
	}
	return text
}
