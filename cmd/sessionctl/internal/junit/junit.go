package junit

import (
	"encoding/xml"
	"fmt"
	"os"

	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
)

// The parts of a JUnit report that build servers read.
type testSuite struct {
	XMLName  xml.Name   `xml:"testsuite"`
	Name     string     `xml:"name,attr"`
	Tests    int        `xml:"tests,attr"`
	Failures int        `xml:"failures,attr"`
	Skipped  int        `xml:"skipped,attr,omitempty"`
	Time     string     `xml:"time,attr"`
	Cases    []testCase `xml:"testcase"`
}

type testCase struct {
	Class   string  `xml:"classname,attr"`
	Name    string  `xml:"name,attr"`
	Time    string  `xml:"time,attr"`
	Failure *reason `xml:"failure,omitempty"`
	Skipped *reason `xml:"skipped,omitempty"`
}

type reason struct {
	Message string `xml:"message,attr"`
	Text    string `xml:",chardata"`
}

// Write writes the outcome of a run as a JUnit report, in which the scenarios that did not run are skipped tests.
// Errors: those of the file.
func Write(path string, doc sessionapi.ScenarioRun) error {
	suite := testSuite{Name: "sessionctl e2e", Tests: len(doc.Plays) + len(doc.NotRun), Failures: doc.Failed,
		Skipped: len(doc.NotRun)}
	total := 0.0
	for _, p := range doc.Plays {
		name := caseName(p.Scenario, p.Devices, p.Fault, p.FaultKind)
		c := testCase{Class: "e2e", Name: name, Time: fmt.Sprintf("%.3f", p.MS/1000)}
		if !p.OK {
			c.Failure = &reason{Message: "the devices are not in step",
				Text: fmt.Sprintf("%s\nseed %d", p.Error, doc.Seed)}
		}
		total += p.MS
		suite.Cases = append(suite.Cases, c)
	}
	for _, p := range doc.NotRun {
		name := caseName(p.Scenario, p.Devices, p.FaultKind != "", p.FaultKind)
		suite.Cases = append(suite.Cases, testCase{Class: "e2e", Name: name, Time: "0.000",
			Skipped: &reason{Message: "the run ended before this scenario had a result"}})
	}
	suite.Time = fmt.Sprintf("%.3f", total/1000)
	b, err := xml.MarshalIndent(suite, "", "  ")
	if err != nil {
		return err
	}
	return os.WriteFile(path, append([]byte(xml.Header), append(b, '\n')...), 0o644)
}

func caseName(scenario string, devices int, fault bool, kind string) string {
	name := fmt.Sprintf("%s with %d devices", scenario, devices)
	if fault {
		name += ", " + sessionapi.DescribeFault(kind)
	}
	return name
}
