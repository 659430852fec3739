package manual

import (
	"io/fs"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// resolve returns the target of a link on a page.
func resolve(from, link string) (file, anchor string) {
	file, anchor, _ = strings.Cut(link, "#")
	if file == "" {
		return from, anchor
	}
	return path.Join(path.Dir(from), file), anchor
}

// mention matches the path of a page in a message or a comment, with its anchor or its numbered section.
var mention = regexp.MustCompile(`\b(docs/[\w/.-]*\w|(?:README|SECURITY|ARCHITECTURE|CONTRIBUTING|CHANGELOG)\.md)` +
	`(?:#([\w-]+)|,[\s/]+sections?[\s/]+(\d+(?:\.\d+)?))?`)

// brokenLinks returns the links of pages and the paths in other files that lead nowhere, as "file: link".
func brokenLinks(t *testing.T, tree fs.FS) (broken []string) {
	all := pages(t, tree)
	exists := func(file, anchor string) bool {
		if anchor != "" {
			return all[file] != nil && slices.Contains(all[file].anchors, anchor)
		}
		_, err := fs.Stat(tree, file)
		return err == nil
	}
	hasSection := func(file, number string) bool {
		if number == "" || all[file] == nil {
			return true
		}
		return regexp.MustCompile(`\n#+ ` + regexp.QuoteMeta(number) + `\.? `).MatchString("\n" + string(read(t, tree, file)))
	}
	for name, p := range all {
		for _, link := range p.links {
			if !strings.Contains(link, "://") && !exists(resolve(name, link)) {
				broken = append(broken, name+": "+link)
			}
		}
	}
	for _, name := range files(t, tree, ".go", ".proto", ".js", ".html", ".json", ".yml", ".sh", ".service", ".conf", ".py", ".md") {
		source := string(read(t, tree, name))
		if name == "test/manual/links_test.go" || !strings.Contains(source, "docs/") && !strings.Contains(source, ".md") {
			continue
		}
		for _, m := range mention.FindAllStringSubmatch(source, -1) {
			if !exists(m[1], m[2]) || !hasSection(m[1], m[3]) {
				broken = append(broken, name+": "+m[0])
			}
		}
	}
	slices.Sort(broken)
	return slices.Compact(broken)
}

func TestLinksAndPathsExist(t *testing.T) {
	testenv.Slow(t)
	for _, link := range brokenLinks(t, repository) {
		t.Errorf("%s does not exist", link)
	}
}

func TestBrokenLinksAreFound(t *testing.T) {
	tree := fstest.MapFS{
		"docs/a.md": {Data: []byte("# 1.2 A `node`'s disk\n[ok](#12-a-nodes-disk) [no](#code) [no](b.md) <img src=\"c.png\">\n" +
			"```\n# code\n[ignored](d.md)\n```\n")},
		"main.go": {Data: []byte(`"docs/a.md, section 1.2." "docs/a.md, section 1.3" "docs/a.md#gone" "see docs/b.md."`)},
	}
	want := []string{"docs/a.md: #code", "docs/a.md: b.md", "docs/a.md: c.png",
		"main.go: docs/a.md#gone", "main.go: docs/a.md, section 1.3", "main.go: docs/b.md"}
	if got := brokenLinks(t, tree); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestEveryPageIsInAnIndexAndEveryPictureIsShown(t *testing.T) {
	testenv.Slow(t)
	listed := make(map[string]bool)
	for name, p := range pages(t, repository) {
		for _, link := range p.links {
			if file, _ := resolve(name, link); path.Base(name) == "README.md" || path.Ext(file) == ".png" {
				listed[file] = true
			}
		}
	}
	for _, name := range files(t, repository, ".md", ".png") {
		if strings.HasPrefix(name, "docs/") && !listed[name] {
			t.Errorf("%s is in no index, or on no page", name)
		}
	}
}
