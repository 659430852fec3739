package model

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/starling-swarm/starling/internal/directory"
)

const day = 24 * time.Hour

// A command is the name of an action and its arguments.
type command struct {
	words   []string
	mayFail bool // written with "try"
}

func (c command) String() string {
	var words []string
	if c.mayFail {
		words = append(words, "try")
	}
	for _, word := range c.words {
		if word == "" || strings.ContainsAny(word, " ;,#\"") {
			word = strconv.Quote(word)
		}
		words = append(words, word)
	}
	return strings.Join(words, " ")
}

// A line holds the commands that shrinking keeps or removes together.
type line []command

func (l line) String() string {
	var commands []string
	for _, c := range l {
		commands = append(commands, c.String())
	}
	return strings.Join(commands, "; ")
}

// A setup describes the cluster at the start of a script.
type setup struct {
	nodes    int
	keepDays int
}

// usualSetup is a new cluster of one node.
var usualSetup = setup{nodes: 1, keepDays: directory.DefaultKeepDays}

// shortSetup keeps mail as briefly as an upgraded cluster.
var shortSetup = setup{nodes: 1, keepDays: directory.MinKeepDays}

type script struct {
	setup
	lines []line
}

func (s script) String() string {
	var b strings.Builder
	fmt.Fprintln(&b, "nodes", s.nodes)
	fmt.Fprintln(&b, "keep", s.keepDays)
	for _, l := range s.lines {
		fmt.Fprintln(&b, l)
	}
	return b.String()
}

// token matches a quoted word, a comment, a separator or a plain word.
var token = regexp.MustCompile(`"(?:[^"\\]|\\.)*"|#.*|[;,]|[^\s;,#]+`)

func parseScript(text string) (script, error) {
	s := script{setup: usualSetup}
	headers := map[string]*int{"nodes": &s.nodes, "keep": &s.keepDays}
	for i, source := range strings.Split(text, "\n") {
		l, err := parseLine(source)
		if err != nil {
			return s, fmt.Errorf("line %d: %w", i+1, err)
		}
		if len(s.lines) == 0 && len(l) == 1 && len(l[0].words) == 2 && headers[l[0].words[0]] != nil {
			*headers[l[0].words[0]], err = strconv.Atoi(l[0].words[1])
			if err != nil {
				return s, fmt.Errorf("line %d: %w", i+1, err)
			}
		} else if len(l) > 0 {
			s.lines = append(s.lines, l)
		}
	}
	return s, nil
}

func parseLine(source string) (line, error) {
	tokens := slices.DeleteFunc(token.FindAllString(source, -1), func(t string) bool { return t[0] == '#' })
	var commands [][]string
	for _, statement := range splitAt(tokens, ";") {
		expanded, err := expand(statement)
		if err != nil {
			return nil, err
		}
		commands = append(commands, expanded...)
	}
	var l line
	for _, tokens := range commands {
		c, err := parseCommand(tokens)
		if err != nil {
			return nil, err
		}
		l = append(l, c)
	}
	return l, nil
}

// expand returns the commands of a repeat statement, or else the statement itself.
func expand(statement []string) (commands [][]string, err error) {
	if statement[0] != "repeat" {
		return [][]string{statement}, nil
	}
	if len(statement) < 3 {
		return nil, fmt.Errorf("got %q, want repeat COUNT COMMAND, ...", statement)
	}
	count, err := strconv.Atoi(statement[1])
	if err != nil {
		return nil, fmt.Errorf("repeat: %w", err)
	}
	for round := range count {
		var body []string
		for _, t := range statement[2:] {
			body = append(body, strings.ReplaceAll(t, "$", strconv.Itoa(round+1)))
		}
		commands = append(commands, splitAt(body, ",")...)
	}
	return commands, nil
}

func parseCommand(tokens []string) (c command, err error) {
	if len(tokens) > 1 && tokens[0] == "try" {
		c.mayFail = true
		tokens = tokens[1:]
	}
	for _, t := range tokens {
		word := t
		if t[0] == '"' {
			word, err = strconv.Unquote(t)
			if err != nil {
				return c, fmt.Errorf("word %s: %w", t, err)
			}
		}
		c.words = append(c.words, word)
	}
	return c, nil
}

// splitAt returns the non-empty runs of tokens between separators.
func splitAt(tokens []string, separator string) (runs [][]string) {
	for len(tokens) > 0 {
		end := slices.Index(tokens, separator)
		if end < 0 {
			return append(runs, tokens)
		}
		if end > 0 {
			runs = append(runs, tokens[:end])
		}
		tokens = tokens[end+1:]
	}
	return runs
}

// parseDuration is time.ParseDuration that also reads whole days, such as 15d.
func parseDuration(text string) (time.Duration, error) {
	number, inDays := strings.CutSuffix(text, "d")
	if !inDays {
		return time.ParseDuration(text)
	}
	n, err := strconv.Atoi(number)
	return time.Duration(n) * day, err
}

func TestScriptsAreParsedAndPrinted(t *testing.T) {
	const source = `# A comment.
nodes 3
try send A1 B x;  expect A1 notice "a; b # c" # Another.

repeat 2 send A1 B x$, sleep 1s; check`
	const want = `nodes 3
keep 90
try send A1 B x; expect A1 notice "a; b # c"
send A1 B x1; sleep 1s; send A1 B x2; sleep 1s; check
`
	for _, text := range []string{source, want} {
		s, err := parseScript(text)
		if err != nil || s.String() != want {
			t.Errorf("%q: got %q, %v, want %q", text, s, err, want)
		}
	}
	for _, text := range []string{"nodes many", "repeat often check", "repeat 2", `expect A1 out "open`} {
		if _, err := parseScript(text); err == nil {
			t.Errorf("%q: got no error", text)
		}
	}
}
