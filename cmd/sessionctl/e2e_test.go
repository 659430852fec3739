package main

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
	"github.com/starling-swarm/starling/cmd/sessionctl/internal/junit"
)

func TestReportHasEveryRun(t *testing.T) {
	path := filepath.Join(t.TempDir(), "report.xml")
	run := sessionapi.ScenarioRun{Seed: 7, Passed: 1, Failed: 1, Plays: []sessionapi.ScenarioPlay{
		{Scenario: "petname", Devices: 2, OK: true, MS: 1500},
		{Scenario: "random", Devices: 3, Fault: true, Error: "a < b", MS: 500},
	}}
	if err := junit.Write(path, run); err != nil {
		t.Fatal(err)
	}
	b, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	const want = `<?xml version="1.0" encoding="UTF-8"?>
<testsuite name="sessionctl e2e" tests="2" failures="1" time="2.000">
  <testcase classname="e2e" name="petname with 2 devices" time="1.500"></testcase>
  <testcase classname="e2e" name="random with 3 devices, leader killed" time="0.500">
    <failure message="the devices are not in step">a &lt; b&#xA;seed 7</failure>
  </testcase>
</testsuite>
`
	if string(b) != want {
		t.Errorf("got %s, want %s", b, want)
	}
}
