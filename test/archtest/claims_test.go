package archtest

import (
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// overclaim matches promises that SECURITY.md contradicts: the host of the web app could read messages, and in a small
// cluster one node sees both ends of a path.
var overclaim = regexp.MustCompile(`only the (recipients|people you write to) can read|` +
	`nobody but the recipients can read it|no (server|node|operator) can read|whoever runs the servers cannot|` +
	`(operators?|who|they|you) cannot read (your )?messages|no (server|node) sees both|any node learning both`)

// prose returns the words of a file in lower case, joined across lines, comments and concatenated strings.
func prose(file []byte) string {
	separates := func(r rune) bool { return strings.ContainsRune(" \t\r\n\"+/*", r) }
	return strings.Join(strings.FieldsFunc(strings.ToLower(string(file)), separates), " ")
}

func TestTextsPromiseNoMorePrivacyThanThereIs(t *testing.T) {
	if testing.Short() {
		t.Skip("reads the whole tree")
	}
	tree := os.DirFS("../..")
	err := fs.WalkDir(tree, ".", func(name string, e fs.DirEntry, err error) error {
		if err == nil && e.IsDir() && (name == ".git" || name == "bin") {
			return fs.SkipDir
		}
		if err != nil || strings.HasSuffix(name, "_test.go") ||
			!slices.Contains([]string{".go", ".html", ".js", ".md"}, path.Ext(name)) {
			return err
		}
		file, err := fs.ReadFile(tree, name)
		for _, claim := range overclaim.FindAllString(prose(file), -1) {
			t.Errorf("%s claims %q; see \"What does not\" in SECURITY.md", name, claim)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}

func TestIntroductionsNameTheHostOfTheWebApp(t *testing.T) {
	for _, name := range []string{"README.md", "docs/use/invited.md", "docs/use/phone.md",
		"docs/internals/guarantees.md", "docs/host/hosting.md", "cmd/swarmd/root.go", "cmd/sessionctl/root.go",
		"cmd/internal/app/webui/templates/settings.html"} {
		file, err := os.ReadFile("../../" + name)
		if err != nil {
			t.Fatal(err)
		}
		if !strings.Contains(prose(file), "whoever serves") {
			t.Errorf("%s does not say that whoever serves the web app could read messages", name)
		}
	}
}
