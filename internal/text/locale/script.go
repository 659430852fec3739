package locale

import (
	"encoding/json"
	"fmt"
	"io/fs"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/net/html"
)

// Files returns the catalogs of this program, for Script.
func Files() fs.FS { return files }

// A catalog has a string, or an object of plural forms, for each ID.
type catalog map[string]any

func readCatalog(tree fs.FS, tag string) (c catalog, err error) {
	source, err := fs.ReadFile(tree, fileOf(tag))
	if err == nil {
		err = json.Unmarshal(source, &c)
	}
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", fileOf(tag), err)
	}
	return c, nil
}

// Script returns a JavaScript declaration of the constant messages, with those that scripts and static pages use.
// sources are their contents by file name, and tree is this package's directory. The constant has the IDs as an array,
// and for each language an array in the same order, so that the download has each ID once.
func Script(tree fs.FS, sources map[string][]byte) (string, error) {
	used := map[string]bool{directionID: true}
	for name, source := range sources {
		for _, id := range usedIn(name, string(source)) {
			used[id] = true
		}
	}
	ids := slices.Sorted(maps.Keys(used))
	texts := map[string][]any{}
	for _, tag := range append(tagsIn(tree), Pseudo) {
		c, err := readCatalog(tree, tag)
		if err != nil {
			return "", err
		}
		for _, id := range ids {
			if tag == Pseudo && id != directionID {
				c[id] = pseudoForms(c[id])
			}
			texts[tag] = append(texts[tag], c[id])
		}
	}
	var b strings.Builder
	encoder := json.NewEncoder(&b)
	encoder.SetEscapeHTML(false)
	err := encoder.Encode(map[string]any{"ids": ids, "texts": texts})
	return "const messages = " + strings.TrimSpace(b.String()) + ";\n", err
}

func pseudoForms(message any) any {
	switch message := message.(type) {
	case string:
		return pseudo(message)
	case map[string]any:
		for form, text := range message {
			message[form] = pseudoForms(text)
		}
	}
	return message
}

// usedIn returns the IDs in a script or a static page.
func usedIn(name, source string) (ids []string) {
	switch path.Ext(name) {
	case ".js":
		for _, call := range scriptCall.FindAllStringSubmatch(source, -1) {
			ids = append(ids, scriptJoin.ReplaceAllString(call[1], ""))
		}
	case ".html":
		page, _ := html.Parse(strings.NewReader(source)) // only reading can fail
		ids = usedInPage(page)
	}
	return ids
}

var (
	// scriptCall matches a call of t with a literal, or with several that are joined by +.
	scriptCall = regexp.MustCompile(`\bt\(\s*'((?:[^']|'\s*\+\s*')*)'`)
	scriptJoin = regexp.MustCompile(`'\s*\+\s*'`)
)

// usedInPage returns the messages of static HTML, as static/language.js finds them: the labels in attributes, the
// content of each element with data-t, and all other text that has a letter.
func usedInPage(n *html.Node) (ids []string) {
	add := func(text string) {
		if text = strings.Join(strings.Fields(text), " "); latinLetter.MatchString(text) {
			ids = append(ids, text)
		}
	}
	whole, literal := false, false
	for _, a := range n.Attr {
		switch a.Key {
		case "aria-label", "title", "placeholder", "data-hint":
			add(a.Val)
		case "data-t":
			whole = true
		case "translate":
			literal = true
		}
	}
	switch {
	case n.Type == html.TextNode:
		add(n.Data)
	case literal, n.Data == "head", n.Data == "noscript":
	case whole:
		var content strings.Builder
		for child := range n.ChildNodes() {
			_ = html.Render(&content, child) // a Builder does not fail
		}
		add(content.String())
	default:
		for child := range n.ChildNodes() {
			ids = append(ids, usedInPage(child)...)
		}
	}
	return ids
}

var latinLetter = regexp.MustCompile(`[A-Za-z]`)
