package main

import (
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// The model is played by script, pair and history, and not by top-level test. "go doc ./test/model" describes its variables.
const (
	modelPackage  = "test/model"
	pairsTest     = "TestPairs"
	historiesTest = "TestRandomHistories"
)

// scriptDirs holds the directory of each test that plays scripts.
var scriptDirs = map[string]string{"TestScripts": "testdata", "TestScriptVariants": "testdata/variants"}

var briefSleep = regexp.MustCompile(`sleep [0-9.]+(ms|us|ns)`)

func modelSuites(ctx context.Context, p program) ([]*suite, error) {
	scripts, err := modelScripts(p)
	if err != nil {
		return nil, err
	}
	pairs, err := modelPairs(ctx, p)
	if err != nil {
		return nil, err
	}
	return []*suite{
		{name: "scripts", tests: scripts},
		{name: "pairs", tests: pairs},
		{name: "histories", tests: []test{{p, historiesTest}}},
	}, nil
}

func modelScripts(p program) ([]test, error) {
	var tests []test
	for _, name := range slices.Sorted(maps.Keys(scriptDirs)) {
		paths, err := filepath.Glob(filepath.Join(modelPackage, scriptDirs[name], "*.txt"))
		if err != nil || len(paths) == 0 {
			return nil, fmt.Errorf("list scripts: %s has none", scriptDirs[name])
		}
		for _, path := range paths {
			script := strings.TrimSuffix(filepath.Base(path), ".txt")
			tests = append(tests, test{p, name + "/" + script})
		}
	}
	return tests, nil
}

// toleratesStalls reports whether a test holds if goroutines lose fake time. Tests outside the model assert how long things
// take, and a script that sleeps for milliseconds aims at a moment within an operation.
func toleratesStalls(t test) bool {
	if t.program.pkg != modelPackage {
		return false
	}
	name, script, _ := strings.Cut(t.name, "/")
	dir, isScript := scriptDirs[name]
	if !isScript {
		return true
	}
	text, err := os.ReadFile(filepath.Join(modelPackage, dir, script+".txt"))
	return err == nil && !briefSleep.Match(text)
}

func modelPairs(ctx context.Context, p program) ([]test, error) {
	lines, err := p.list(ctx, "-test.run=^"+pairsTest+"$", "MODEL_PAIRS=.", "MODEL_PRINT=1")
	if err != nil {
		return nil, err
	}
	var tests []test
	for _, line := range lines {
		if pair, ok := strings.CutPrefix(line, "# "); ok {
			tests = append(tests, test{p, pairsTest + "/" + pair})
		}
	}
	if len(tests) == 0 {
		return nil, fmt.Errorf("list pairs: %s printed none", pairsTest)
	}
	return tests, nil
}

func modelEnvironment(seed uint64) []string {
	env := []string{
		"MODEL_PAIRS=.", // -test.run selects one
		fmt.Sprint("MODEL_SEEDS=", seed),
		"MODEL_SHRINK=0", // a shorter script has another schedule
	}
	for _, logging := range []string{"MODEL_TRACE", "MODEL_LOG", "MODEL_OUT"} {
		env = append(env, logging+"="+os.Getenv(logging))
	}
	return env
}
