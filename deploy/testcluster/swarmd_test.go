package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"
)

func (m *machine) answerSwarmd(name string, args words) (string, error) {
	b := m.boxes[name]
	if b.state != "running" {
		return "", errors.New("the container is not running")
	}
	switch strings.Join(args[:min(2, len(args))], " ") {
	case "link --json":
		return fmt.Sprintf(`{"web_link": "http://localhost:%s/#cluster"}`, b.Environment["SWARMD_WEB_PORT"]), nil
	case "fault show":
		text, err := json.Marshal(b.fault)
		return string(text), err
	case "fault cut":
		b.fault = injected{Cut: true}
		if slices.Contains(args, "--from") {
			b.fault = injected{From: strings.Split(args.last(), ",")}
		}
	case "fault slow":
		ms, err := strconv.ParseInt(strings.TrimSuffix(args.last(), "ms"), 10, 64)
		b.fault = injected{DelayMS: ms}
		return "", err
	case "fault heal":
		b.fault = injected{}
	case "status --json":
		return `{"swarms": [{"ranges": [], "leader_name": "node-1"},
			{"ranges": [{"first": 0, "last": 99}], "leader_name": "node-2"},
			{"ranges": [{"first": 100, "last": 4095}], "leader_name": "node-4"}]}`, nil
	case "status --check":
		if problem := m.problem(name); problem != "" {
			return fmt.Sprintf(`{"ready": true, "problems": [{"what": %q}]}`, problem), errors.New("exit status 6")
		}
	case "status":
		return "the view of " + name, nil
	}
	return "", nil
}

// problem returns the first problem that a node reports, or "".
func (m *machine) problem(asked string) string {
	switch broken := m.broken(); {
	case len(broken) > 0:
		return broken[0] + " does not answer"
	case asked == m.unwell:
		return "the disk is full"
	case len(m.boxes) == 3:
		return "clients cannot connect once one more node stops: they need 3 relays"
	}
	return ""
}

// broken returns the nodes that have a fault.
func (m *machine) broken() []string {
	var names []string
	for name, b := range m.boxes {
		if nodeNumber(name) == 0 {
			continue
		}
		connected := slices.Contains(b.aliases[m.project+"_peers"], peerName(nodeNumber(name))) &&
			slices.Contains(b.aliases[m.project+"_clients"], name)
		if b.state != "running" || !connected || b.fault.String() != "" {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// answerLogs prints the lines that a node has written so far, one a minute from the start of a bubble. The nodes take turns.
func answerLogs(w io.Writer, args words) (err error) {
	var since time.Time
	if slices.Contains(args, "--since") {
		since, err = time.Parse(time.RFC3339Nano, args.after("--since")[0])
	}
	name := args.last()
	for minute, text := range []string{"first", "second"} {
		at := time.Date(2000, 1, 1, 0, minute, nodeNumber(name), 0, time.UTC)
		if !at.Before(since) && !at.After(time.Now()) {
			fmt.Fprintf(w, "%s %s of %s\n", at.Format(time.RFC3339Nano), text, name)
		}
	}
	return err
}
