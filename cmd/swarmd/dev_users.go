package main

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"os/exec"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/text/plain"
)

// devUsers creates sessionctl profiles whose accounts know each other by the profiles' names. It runs
// sessionctl, so that swarmd need not link the client.
type devUsers struct {
	home, clusterFile string
	made              []string // profiles that were not there before
}

// make gives each profile an account, unless it has one in this cluster.
func (p *devUsers) make(ctx context.Context, names []string) error {
	ids := map[string]string{}
	for _, name := range names {
		var a struct {
			ID string `json:"account_id"`
		}
		if p.ask(ctx, name, &a, "account", "show") != nil { // else it is there since the last time
			if err := p.ask(ctx, name, &a, "init", "--name", name); err != nil {
				return cli.Fail("make "+name, err, cli.Typed("sessionctl")+" -p "+plain.Arg(name)+
					" profile remove   # if it belongs to another cluster")
			}
			p.made = append(p.made, name)
		}
		ids[name] = a.ID
	}
	for _, name := range names {
		for _, other := range names {
			if other == name {
				continue
			}
			if err := p.ask(ctx, name, nil, "contact", "add", ids[other], "--nick", other); err != nil {
				return cli.Fail("introduce "+other+" to "+name, err)
			}
		}
	}
	return nil
}

// remove takes the accounts away that make made, but for those that a command has open.
func (p *devUsers) remove(ctx context.Context) error {
	var failed []error
	for _, name := range p.made {
		failed = append(failed, p.ask(ctx, name, nil, "profile", "remove", "--yes", "--timeout", "1s"))
	}
	return errors.Join(failed...)
}

// ask has sessionctl do something in a profile, and reads its answer.
func (p *devUsers) ask(ctx context.Context, profile string, answer any, args ...string) error {
	words := slices.Concat(cli.Program("sessionctl"),
		[]string{"--json", "--home", p.home, "--cluster", p.clusterFile, "-p", profile}, args)
	cmd := exec.CommandContext(ctx, words[0], words[1:]...)
	var out, errs bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &errs
	if err := cmd.Run(); err != nil {
		var said struct {
			What  string `json:"what"`
			Cause string `json:"cause"`
		}
		if json.Unmarshal(errs.Bytes(), &said) == nil && said.What != "" {
			return fault.New(fault.Unavailable, "", "%s: %s", said.What, said.Cause)
		}
		return fault.New(fault.Unavailable, "run sessionctl", "%s", cmp.Or(strings.TrimSpace(errs.String()), err.Error()))
	}
	if answer == nil {
		return nil
	}
	return json.Unmarshal(out.Bytes(), answer)
}
