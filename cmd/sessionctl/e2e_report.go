package main

import (
	"fmt"

	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/junit"
)

// writeJUnit is called before the first run and after each, so that the file is current however the process ends. ended
// is the error that has ended the run early, if any.
func (o *e2eOptions) writeJUnit(doc *sessionapi.ScenarioRun, ended error) error {
	if o.junit == "" {
		return nil
	}
	var cases []junit.Case
	for _, p := range doc.Plays {
		c := junit.Case{Name: caseName(p.Scenario, p.Devices, p.Fault, p.FaultKind), Time: junit.Seconds(p.MS / 1000)}
		if !p.OK {
			c.Failure = &junit.Reason{Message: "the devices are not in step", Text: fmt.Sprintf("%s\nseed %d", p.Error, doc.Seed)}
		}
		cases = append(cases, c)
	}
	for _, p := range doc.NotRun {
		cases = append(cases, junit.Case{Name: caseName(p.Scenario, p.Devices, p.FaultKind != "", p.FaultKind),
			Skipped: &junit.Reason{Message: "the run ended before this scenario had a result"}})
	}
	if ended != nil {
		cases = append(cases, junit.Unfinished(ended.Error()))
	} else if len(doc.NotRun) > 0 {
		cases = append(cases, junit.Unfinished("it was interrupted"))
	}
	if err := junit.Write(o.junit, cases...); err != nil {
		return cli.Fail("write "+o.junit, err)
	}
	return nil
}

func caseName(scenario string, devices int, fault bool, kind string) string {
	name := fmt.Sprintf("%s with %d devices", scenario, devices)
	if fault {
		name += ", " + sessionapi.DescribeFault(kind)
	}
	return name
}
