package model

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

const (
	defaultSteps      = 120
	defaultShrinkRuns = 40
)

// fixedHistories are played by every long run of the tests, and the first three by the gate. Those must find
// every sabotage, so run TestOracleFindsSabotages after a change of the actions or their weights.
var fixedHistories = []history{
	{seed: 4, steps: defaultSteps, setup: setup{nodes: 1, keepDays: 14}, classes: kindClasses},
	{seed: 27, steps: defaultSteps, setup: setup{nodes: 3, keepDays: 90}, classes: gateClasses},
	{seed: 11, steps: defaultSteps, setup: setup{nodes: 1, keepDays: 14}, classes: kindClasses},
	{seed: 21, steps: defaultSteps, setup: setup{nodes: 1, keepDays: 14}, classes: gateClasses},
	{seed: 8, steps: defaultSteps, setup: setup{nodes: 1, keepDays: 14}, classes: kindClasses},
	{seed: 14, steps: defaultSteps, setup: setup{nodes: 1, keepDays: 90}, classes: kindClasses},
	{seed: 2, steps: defaultSteps, setup: setup{nodes: 1, keepDays: 90}, classes: append(slices.Clone(kindClasses), classAbsence, classClocks, classHabits), old: true},
	{seed: 29, steps: defaultSteps, setup: setup{nodes: 5, keepDays: 90}, classes: gateClasses},
	{seed: 1, steps: defaultSteps, setup: setup{nodes: 1, keepDays: 14}, classes: append(slices.Clone(kindClasses), classHabits)},
}

var kindClasses = filter(classes(), func(class string) bool {
	return class != classAbsence && class != classClocks && class != classHabits && class != classRestores
})

var gateClasses = []string{classMessages, classChanges, classSettings, classContacts, classTimers, classGroups,
	classNames, classOffline, classNodes, classDays}

func TestScripts(t *testing.T) {
	testenv.Extended(t)
	patterns := list("MODEL_SCRIPTS")
	if patterns == nil {
		patterns = []string{"testdata/*.txt"}
	}
	playFiles(t, patterns...)
}

// TestScriptVariants runs the scripts that vary a situation of TestScripts.
func TestScriptVariants(t *testing.T) {
	testenv.Extended(t)
	playFiles(t, "testdata/variants/*.txt")
}

func playFiles(t *testing.T, patterns ...string) {
	for _, pattern := range patterns {
		paths, err := filepath.Glob(pattern)
		if err != nil || len(paths) == 0 {
			t.Fatalf("find scripts %q: got %q, %v", pattern, paths, err)
		}
		for _, path := range paths {
			t.Run(strings.TrimSuffix(filepath.Base(path), ".txt"), func(t *testing.T) {
				t.Parallel()
				playFile(t, path)
			})
		}
	}
}

func playPath(t *testing.T, path string) outcome {
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	s, err := parseScript(string(text))
	if err != nil {
		t.Fatal(err)
	}
	if !slices.ContainsFunc(slices.Concat(s.lines...), asserts) {
		t.Fatal("the script has neither a check nor an expectation")
	}
	return playScript(t, s, false, nil)
}

func playFile(t *testing.T, path string) {
	out := playPath(t, path)
	for _, f := range out.findings {
		t.Error(f)
	}
	if len(out.findings) > 0 {
		saveHistory(t, annotate(out), out.log)
	}
}

func asserts(c command) bool { return c.words[0] == "check" || c.words[0] == "expect" }

func TestFixedHistories(t *testing.T) {
	testenv.Extended(t)
	t.Parallel()
	for _, h := range fixedHistories[:3] {
		runHistory(t, h)
	}
}

func TestFurtherFixedHistories(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	for _, h := range fixedHistories[3:] {
		runHistory(t, h)
	}
}

// TestRandomHistories plays the histories that the environment selects; see the package's documentation.
func TestRandomHistories(t *testing.T) {
	testenv.Slow(t)
	seeds := chosenSeeds(t)
	if len(seeds) == 0 {
		t.Skip("set MODEL_SEEDS or MODEL_COUNT, or run .ci/long model")
	}
	selected := chosenClasses(t)
	for _, seed := range seeds {
		// Most histories run on one node, which is the cheapest and shows most faults of clients.
		nodes := []int{1, 1, 1, 3, 1, 1, 1, 3, 1, 5}[seed%10]
		keepDays := []int{90, 14, 90}[seed%3]
		cluster := setup{number(t, "MODEL_NODES", nodes), number(t, "MODEL_KEEP", keepDays)}
		old := number(t, "MODEL_OLD", int(seed/2%2)) == 1 // independent of the number of nodes
		runHistory(t, history{seed, number(t, "MODEL_STEPS", defaultSteps), cluster, selected, old})
	}
}

func runHistory(t *testing.T, h history) {
	t.Run(fmt.Sprint(h.seed), func(t *testing.T) {
		t.Parallel()
		out := h.play(t)
		t.Logf("seed %d: %d nodes, %d steps, %d messages, %d findings", h.seed, h.nodes, h.steps, out.messages,
			len(out.findings))
		for _, f := range filter(out.findings, isKnown) {
			t.Logf("seed %d: known failure %s: %v", h.seed, f.known, f)
		}
		out.findings = unknown(out.findings)
		if len(out.findings) == 0 {
			return
		}
		// Failing is deferred so that the runs of the shrinker do not take place in a failed test.
		defer t.Fail()
		for _, f := range out.findings {
			t.Logf("seed %d: %v", h.seed, f)
		}
		old := 0
		if h.old {
			old = 1
		}
		t.Logf("repeat with: MODEL_SEEDS=%d MODEL_NODES=%d MODEL_KEEP=%d MODEL_STEPS=%d MODEL_OLD=%d MODEL_CLASSES=%s", h.seed,
			h.nodes, h.keepDays, h.steps, old, strings.Join(h.classes, ","))
		runs := number(t, "MODEL_SHRINK", defaultShrinkRuns)
		text := annotate(shrinkOutcome(t, out, runs))
		if runs > 0 {
			t.Logf("shrunk to:\n%s", text)
		}
		saveHistory(t, text, out.log)
	})
}

// saveHistory writes the script and the log of a failed test to MODEL_OUT, if that is set.
func saveHistory(t *testing.T, script, log string) {
	dir := os.Getenv("MODEL_OUT")
	if dir == "" {
		return
	}
	for extension, content := range map[string]string{".txt": script, ".log": log} {
		path := filepath.Join(dir, "seed-"+filepath.Base(t.Name())+extension)
		if err := os.WriteFile(path, []byte(content), 0o644); err != nil {
			t.Error(err)
		}
	}
}

// annotate returns the script of an outcome with its findings as comments.
func annotate(out outcome) string {
	var b strings.Builder
	for _, f := range out.findings {
		fmt.Fprintln(&b, "#", strings.ReplaceAll(f.String(), "\n", "; "))
	}
	return b.String() + out.script.String()
}

func tracing() bool { return os.Getenv("MODEL_TRACE") == "1" }

// list returns the comma-separated values of an environment variable.
func list(variable string) []string {
	if os.Getenv(variable) == "" {
		return nil
	}
	return strings.Split(os.Getenv(variable), ",")
}

func number(t *testing.T, variable string, fallback int) int {
	text := os.Getenv(variable)
	if text == "" {
		return fallback
	}
	n, err := strconv.Atoi(text)
	if err != nil || n < 0 {
		t.Fatalf("%s: got %q, want a number", variable, text)
	}
	return n
}

func chosenSeeds(t *testing.T) (seeds []uint64) {
	for _, item := range list("MODEL_SEEDS") {
		from, to, isRange := strings.Cut(item, "-")
		if !isRange {
			to = from
		}
		first, firstErr := strconv.ParseUint(from, 10, 63)
		last, lastErr := strconv.ParseUint(to, 10, 63)
		if firstErr != nil || lastErr != nil || last < first {
			t.Fatalf("MODEL_SEEDS: got %q, want a number or a range such as 1-20", item)
		}
		for seed := first; seed <= last; seed++ {
			seeds = append(seeds, seed)
		}
	}
	if len(seeds) > 0 {
		return seeds
	}
	for i := range number(t, "MODEL_COUNT", 0) {
		seeds = append(seeds, testenv.Seed()+uint64(i))
	}
	return seeds
}

func chosenClasses(t *testing.T) []string {
	var selected []string
	items := list("MODEL_CLASSES")
	if len(items) == 0 || strings.HasPrefix(items[0], "-") || strings.HasPrefix(items[0], "+") {
		selected = classes()
	}
	for _, item := range items {
		class := strings.TrimLeft(item, "+-")
		if !slices.Contains(classes(), class) {
			t.Fatalf("MODEL_CLASSES: got %q, want any of %v", item, classes())
		}
		selected = filter(selected, func(c string) bool { return c != class })
		if !strings.HasPrefix(item, "-") {
			selected = append(selected, class)
		}
	}
	return selected
}
