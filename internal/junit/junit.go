package junit

import (
	"encoding/xml"
	"fmt"
	"os"
	"path/filepath"
)

// The parts of a JUnit report that build servers read.
type testSuite struct {
	XMLName  xml.Name `xml:"testsuite"`
	Name     string   `xml:"name,attr"`
	Tests    int      `xml:"tests,attr"`
	Failures int      `xml:"failures,attr"`
	Skipped  int      `xml:"skipped,attr,omitempty"`
	Time     Seconds  `xml:"time,attr"`
	Cases    []Case   `xml:"testcase"`
}

// A Case is one test. It has passed unless it has a Reason.
type Case struct {
	Class   string  `xml:"classname,attr"` // set by Write
	Name    string  `xml:"name,attr"`
	Time    Seconds `xml:"time,attr"`
	Failure *Reason `xml:"failure,omitempty"`
	Skipped *Reason `xml:"skipped,omitempty"`
}

// A Reason says why a Case has not passed.
type Reason struct {
	Message string `xml:"message,attr"`
	Text    string `xml:",chardata"`
}

// Seconds is the duration of a test.
type Seconds float64

// MarshalText implements encoding.TextMarshaler.
func (s Seconds) MarshalText() ([]byte, error) { return fmt.Appendf(nil, "%.3f", float64(s)), nil }

// Unfinished returns the failure that keeps a build server from taking an incomplete run for a success.
func Unfinished(cause string) Case {
	return Case{Name: "all scenarios have run", Failure: &Reason{Message: "the run did not finish", Text: cause}}
}

// Write writes a report, and creates its directory. Errors: those of the file.
func Write(path string, cases ...Case) error {
	suite := testSuite{Name: "sessionctl e2e", Tests: len(cases)}
	for _, c := range cases {
		c.Class = "e2e"
		suite.Cases = append(suite.Cases, c)
		suite.Time += c.Time
		if c.Failure != nil {
			suite.Failures++
		}
		if c.Skipped != nil {
			suite.Skipped++
		}
	}
	b, err := xml.MarshalIndent(suite, "", "  ")
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	return os.WriteFile(path, append([]byte(xml.Header), append(b, '\n')...), 0o644)
}
