package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os/exec"
	"strconv"
	"strings"
	"time"

	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/lab/scenario"
)

// errNotHealed is in the chain of a run's error if its fault may still be in place.
var errNotHealed = errors.New("the cluster is not healed")

// A faultProgram runs the program of --fault-program with the given arguments.
type faultProgram func(ctx context.Context, args ...string) error

// runFaultProgram returns the faultProgram for a file. Its errors include the program's output.
func runFaultProgram(file string) faultProgram {
	return func(ctx context.Context, args ...string) error {
		cmd := exec.CommandContext(ctx, file, args...)
		cmd.WaitDelay = time.Second // its children may keep the output open
		out, err := cmd.CombinedOutput()
		if err != nil && !errors.Is(err, exec.ErrWaitDelay) {
			return fmt.Errorf("%s %s: %w\n%s", file, strings.Join(args, " "), err, bytes.TrimSpace(out))
		}
		return nil
	}
}

// programFaults returns the faults that a program injects, by kind. Repairs are limited by whole, the context of all
// runs, so that a scenario that times out leaves no fault behind.
func programFaults(whole context.Context, cluster ident.ClusterID, run faultProgram) map[string]scenario.Disturb {
	heal := func(context.Context) error {
		if err := run(whole, "heal"); err != nil {
			return fmt.Errorf("%w: %w", errNotHealed, err)
		}
		return nil
	}
	inject := func(verb string) scenario.Disturb {
		return func(ctx context.Context, peer ident.Peer) (func(context.Context) error, error) {
			mailbox, err := scenario.MailboxOf(cluster, peer)
			if err != nil {
				return nil, err
			}
			if err := run(ctx, verb, strconv.Itoa(int(mailbox.Slot()))); err != nil {
				return nil, errors.Join(err, heal(ctx)) // it may have failed after injecting the fault
			}
			return heal, nil
		}
	}
	return map[string]scenario.Disturb{
		sessionapi.FaultKill: inject("kill-leader"),
		sessionapi.FaultCut:  inject("cut-leader"),
	}
}
