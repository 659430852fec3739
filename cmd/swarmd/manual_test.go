package main

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// documentedCommand matches a line of a code block that runs swarmd, up to a comment or a redirection.
var documentedCommand = regexp.MustCompile(`(?m)^(?:\w*\$ )?(?:sudo |time |go run \./cmd/)?swarmd ([^#>&\n]+)`)

func TestDocumentedCommandsParse(t *testing.T) {
	pages, _ := filepath.Glob("../../docs/*/*.md") // the pattern is valid
	found := 0
	for _, name := range append(pages, "../../README.md") {
		page, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		for _, m := range documentedCommand.FindAllStringSubmatch(string(page), -1) {
			found++
			words := strings.Fields(regexp.MustCompile(`".*?"`).ReplaceAllString(m[1], "TEXT"))
			cmd, rest, err := newRoot(nil).Find(words)
			if err == nil {
				err = cmd.ParseFlags(rest)
			}
			if err == nil {
				err = cmd.ValidateArgs(cmd.Flags().Args())
			}
			if err != nil {
				t.Errorf("%s: %s: %v", name, m[0], err)
			}
		}
	}
	if found < 50 {
		t.Errorf("found %d commands, want those of the whole manual", found)
	}
}
