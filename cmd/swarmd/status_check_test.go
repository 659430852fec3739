package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

func TestWaitEndsOnlyWhenTwoAnswersAgree(t *testing.T) {
	at := func(leader, follower uint64) *node.Status {
		return &node.Status{Ready: true, Swarms: []node.SwarmStatus{{ID: 1, Replicas: []node.ReplicaStatus{
			{Node: "a", Applied: leader}, {Node: "b", Applied: follower}}}}}
	}
	well := at(5, 5)
	starting := &node.Status{NotReady: "it is not running"}
	troubled := &node.Status{Ready: true, Problems: []node.StatusProblem{{What: "node-2 does not answer"}}}
	for name, answers := range map[string][]*node.Status{ // nil: no answer; the wait must end at the last one
		"a healthy cluster":        {well, well},
		"the node starts":          {nil, nil, starting, starting, well, well},
		"the node restarts":        {well, nil, well, well},
		"a fault is noticed late":  {well, troubled, troubled, well, well},
		"a replica is catching up": {at(9, 5), at(9, 7), at(9, 9)},
		"clients keep writing":     {at(9, 8), at(20, 19)},
	} {
		synctest.Test(t, func(t *testing.T) {
			asked := 0
			s, err := pollUntilWell(t.Context(), time.Minute, func(context.Context) (*node.Status, error) {
				s := answers[min(asked, len(answers)-1)]
				asked++
				if s == nil {
					return nil, fault.Unavailable
				}
				return s, nil
			})
			if err != nil || !isWell(s) || asked != len(answers) {
				t.Errorf("%s: got %+v, %v after %d answers, want no problem after %d", name, s, err, asked, len(answers))
			}
		})
	}
}

func TestWaitDoesNotRetryARefusal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		asked := 0
		_, err := pollUntilWell(t.Context(), time.Minute, func(context.Context) (*node.Status, error) {
			asked++
			return nil, fault.Denied
		})
		if !errors.Is(err, fault.Denied) || asked != 1 {
			t.Errorf("got %v after %d questions, want the refusal after one", err, asked)
		}
	})
}

func TestCheckCountsANodeThatIsNotReady(t *testing.T) {
	var out bytes.Buffer
	cmd := new(cobra.Command)
	cmd.SetOut(&out)
	err := new(app).showChecked(cmd, &node.Status{NotReady: "it is starting"}, new(cli.Error))
	if err == nil || !strings.Contains(out.String(), "! it is starting") {
		t.Errorf("got %v and %s, want a problem", err, &out)
	}
}

func TestStatusChecksAndWaits(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	o := idleOperator(t)
	o.wants("created cluster", "init", "--cluster", "home", "--nodes", "4", "--out", o.home, "--base-port",
		fmt.Sprint(testenv.Ports(t, 16)))
	for i := 1; i <= 4; i++ {
		o.starts(i)
	}
	o.env = []string{"SWARMD_CONFIG=" + o.config(1)}
	out := o.wants("no problems", "status", "--wait", patience.String())
	swarm := regexp.MustCompile(`(?m)^directory +\d+ +node-\d +node-1 \(.*\), node-2 \(.*\), node-3 \(.*\)`)
	if !swarm.MatchString(out) {
		t.Errorf("got no leader and replicas by name, in order:\n%s", out)
	}
	o.wants("  node-3  ", "swarm", "show", "0")

	o.stops(3)
	code, out, _ := o.types("status", "--check", "--json")
	var s node.Status
	if err := json.Unmarshal([]byte(out), &s); err != nil || code != cli.ExitFailed {
		t.Fatalf("with a stopped node: got exit code %d, %v: %s", code, err, out)
	}
	if p := s.Problems[0]; !strings.HasPrefix(p.What, "node-3 at ") || p.Node != s.Nodes[2].ID {
		t.Errorf("got %+v, want a problem of node-3", p)
	}
	o.wants("problem    node-3 at ", "node", "show", "node-3")
	o.refuses(cli.ExitTimeout, "the cluster has", "status", "--check", "--wait", "1ms")
	o.refuses(cli.ExitTimeout, "does not answer", "status", "--wait", "1ms", "--admin", filepath.Join(o.home, "none"))
	o.refuses(cli.ExitNetwork, "does not answer", "status", "--check", "--config", o.config(3))

	o.starts(3)
	o.wants("no problems", "status", "--check", "--wait", patience.String(), "--config", o.config(3))
}
