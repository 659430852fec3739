//go:build unix

package main

import (
	"bufio"
	"context"
	"errors"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// codeLines returns the lines of a Markdown file's code blocks that are marked with one of the languages.
func codeLines(t *testing.T, file string, languages ...string) []string {
	t.Helper()
	page, err := os.ReadFile(filepath.Join("../..", file))
	if err != nil {
		t.Fatal(err)
	}
	var lines []string
	blocks := regexp.MustCompile("(?ms)^```(\\w*)\n(.*?)\n```$")
	for _, block := range blocks.FindAllStringSubmatch(string(page), -1) {
		for _, language := range languages {
			if block[1] == language {
				lines = append(lines, strings.Split(block[2], "\n")...)
			}
		}
	}
	return lines
}

func TestDocumentedCommandsParse(t *testing.T) {
	pages, _ := fs.Glob(os.DirFS("../.."), "docs/*/*.md") // the pattern is valid
	found := 0
	for _, file := range append(pages, "README.md") {
		for _, line := range codeLines(t, file, "", "sh") {
			line = strings.TrimPrefix(line, "go run ./cmd/")
			if !strings.HasPrefix(line, "sessionctl ") {
				continue
			}
			found++
			line, _, _ = strings.Cut(line, " > ") // the shell would write the words to that file, unchecked
			line, _, _ = strings.Cut(line, " | jq ")
			// isCommand looks at what follows a pipe, but here the only other pipe is within quotes.
			if err := isCommand(strings.ReplaceAll(line, " | ", "|")); err != nil {
				t.Errorf("%s: %v", file, err)
			}
		}
	}
	if found < 50 {
		t.Errorf("found %d commands, want those of the whole manual", found)
	}
}

// placeholders finds the values that the guide writes in capitals in the output of earlier commands.
var placeholders = map[string]*regexp.Regexp{
	"ALICE_ID":   regexp.MustCompile(`^account (05[0-9a-f]{64})$`),
	"BOB_ID":     regexp.MustCompile(`^account (05[0-9a-f]{64})$`),
	"GROUP_LINK": regexp.MustCompile(`^(starling:group/\S+)$`),
	"INVITATION": regexp.MustCompile(`sessionctl device link (\S+)$`),
	"CODE":       regexp.MustCompile(`sessionctl device approve (\S+)$`),
}

// TestGuide runs the sh blocks of docs/use/command-line.md in order. A comment "prints NAME" defines a placeholder, and
// a command whose comment ends in "waits" keeps running during the next one.
func TestGuide(t *testing.T) {
	testenv.Extended(t)
	testenv.NoRace(t)
	cluster, dir := testCluster(t), t.TempDir()
	write := func(name string, content []byte) {
		if err := os.WriteFile(filepath.Join(dir, name), content, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write("photo.png", photo())
	write("voice.ogg", voice())
	write("secret.txt", []byte("correct horse\n"))
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()

	values := map[string]string{}
	var waiting func()
	lines := codeLines(t, "docs/use/command-line.md", "sh")
	if len(lines) == 0 {
		t.Fatal("the guide has no commands")
	}
	for _, line := range lines {
		typed, comment, _ := strings.Cut(line, "  # ")
		for name, value := range values {
			typed = strings.ReplaceAll(typed, name, value)
		}
		if !strings.Contains(typed, "|") {
			typed = "exec " + typed // so that the end of the test stops it
		}
		cmd := exec.CommandContext(ctx, "sh", "-c", typed)
		cmd.Dir = dir
		cmd.Env = append(os.Environ(), "SESSIONCTL_HOME="+filepath.Join(dir, "home"), "SESSIONCTL_CLUSTER="+cluster)
		pipe, err := cmd.StdoutPipe()
		cmd.Stderr = cmd.Stdout
		if err := errors.Join(err, cmd.Start()); err != nil {
			t.Fatal(err)
		}
		output, printed := bufio.NewScanner(pipe), ""
		next := func() bool {
			ok := output.Scan()
			printed += output.Text() + "\n"
			return ok
		}
		for name, pattern := range placeholders {
			if !strings.Contains(comment, "prints "+name) {
				continue
			}
			for !pattern.MatchString(output.Text()) {
				if !next() {
					t.Fatalf("%s: no %s in\n%s", line, name, printed)
				}
			}
			values[name] = pattern.FindStringSubmatch(output.Text())[1]
		}
		finish := func() {
			for next() {
			}
			if err := cmd.Wait(); err != nil {
				t.Fatalf("%s: %v\n%s", line, err, printed)
			}
		}
		if strings.HasSuffix(comment, "waits") {
			waiting = finish
			continue
		}
		finish()
		if waiting != nil {
			waiting()
			waiting = nil
		}
		if strings.Contains(comment, "the recovery phrase") {
			var words []string
			for _, m := range regexp.MustCompile(`\b\d+\. ([a-z]+)`).FindAllStringSubmatch(printed, -1) {
				words = append(words, m[1])
			}
			write("phrase.txt", []byte(strings.Join(words, " ")))
		}
	}
}
