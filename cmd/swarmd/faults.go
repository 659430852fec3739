package main

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/node"
)

func (a *app) faultCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "fault",
		Short: "Inject network or clock faults into a test node (needs test_faults: true)",
		Long: `Injects a fault into a running node whose configuration has test_faults: true. Each fault
replaces the previous one, and lasts until "heal" or a restart. Clients still reach the node.`,
	}
	var delay time.Duration
	var loss string
	slow := a.faultVerb("slow", "Add delay and packet loss to the node's traffic to other nodes",
		func() (node.Fault, error) {
			share, err := parseShare(loss)
			return node.Fault{DelayMS: delay.Milliseconds(), Loss: share}, err
		})
	slow.Flags().DurationVar(&delay, "latency", 0, "added delay")
	slow.Flags().StringVar(&loss, "loss", "0%", "share of packets to drop")
	var ahead time.Duration
	clock := a.faultVerb("clock", "Shift the node's clock", func() (node.Fault, error) {
		return node.Fault{ClockMS: ahead.Milliseconds()}, nil
	})
	clock.Flags().DurationVar(&ahead, "ahead", 0, "offset from the machine's clock; negative is behind")
	var from []string
	cut := a.faultVerb("cut", "Disconnect the node from the other nodes", func() (node.Fault, error) {
		return node.Fault{Cut: len(from) == 0, From: from}, nil
	})
	cut.Flags().StringSliceVar(&from, "from", nil, "only from the nodes with these names or IP addresses: `HOST,HOST`")
	cmd.AddCommand(
		cut,
		a.faultVerb("heal", "Remove all injected faults", func() (node.Fault, error) { return node.Fault{}, nil }),
		slow,
		clock,
		a.faultShow(),
	)
	return cmd
}

// faultVerb returns a command that injects the result of wanted.
func (a *app) faultVerb(use, short string, wanted func() (node.Fault, error)) *cobra.Command {
	var t target
	c := &cobra.Command{
		Use:     use,
		Short:   short,
		Example: "  swarmd fault " + use + " --config ./home/node-1/swarmd.yaml",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			f, err := wanted()
			if err != nil {
				return err
			}
			admin, err := a.admin(t)
			if err != nil {
				return err
			}
			ctx, cancel := context.WithTimeout(cmd.Context(), askTimeout)
			defer cancel()
			err = admin.SetFault(ctx, f)
			if errors.Is(err, fault.Denied) {
				return cli.Fail("inject the fault", err, "swarmd init --test-faults", "swarmd run --test_faults true")
			}
			if err != nil {
				return cli.Fail("inject the fault", err)
			}
			return a.printFault(cmd, f)
		},
	}
	t.socketFlags(c)
	return c
}

func (a *app) faultShow() *cobra.Command {
	var t target
	c := &cobra.Command{
		Use:     "show",
		Short:   "Show the injected faults",
		Example: "  swarmd fault show --config ./home/node-1/swarmd.yaml",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			admin, err := a.admin(t)
			if err != nil {
				return err
			}
			ctx, cancel := context.WithTimeout(cmd.Context(), askTimeout)
			defer cancel()
			f, err := admin.Fault(ctx)
			if err != nil {
				return cli.Fail("show the faults", err)
			}
			return a.printFault(cmd, f)
		},
	}
	t.socketFlags(c)
	return c
}

func (a *app) printFault(cmd *cobra.Command, f node.Fault) error {
	if a.json {
		return cli.WriteJSON(cmd.OutOrStdout(), "fault", map[string]any{"cut": f.Cut, "from": append([]string{}, f.From...),
			"delay_ms": f.DelayMS, "loss": f.Loss, "clock_ms": f.ClockMS})
	}
	_, err := fmt.Fprintln(cmd.OutOrStdout(), "the node", describeFault(f))
	return err
}

// describeFault completes the sentence "the node ...".
func describeFault(f node.Fault) string {
	var parts []string
	if f.Cut {
		parts = append(parts, "is cut off from the other nodes")
	}
	if len(f.From) > 0 {
		parts = append(parts, "is cut off from "+strings.Join(f.From, ", "))
	}
	if f.DelayMS > 0 {
		parts = append(parts, fmt.Sprintf("delays its traffic to other nodes by %s",
			time.Duration(f.DelayMS)*time.Millisecond))
	}
	if f.Loss > 0 {
		parts = append(parts, fmt.Sprintf("loses %.4g%% of its packets", 100*f.Loss))
	}
	if offset := time.Duration(f.ClockMS) * time.Millisecond; offset > 0 {
		parts = append(parts, fmt.Sprintf("has a clock that is %s ahead", offset))
	} else if offset < 0 {
		parts = append(parts, fmt.Sprintf("has a clock that is %s behind", -offset))
	}
	if len(parts) == 0 {
		return "has no injected faults"
	}
	return strings.Join(parts, " and ")
}

// parseShare reads "1%" or "0.01".
func parseShare(s string) (float64, error) {
	text, percent := strings.CutSuffix(s, "%")
	v, err := strconv.ParseFloat(text, 64)
	if percent {
		v /= 100
	}
	if err != nil || v < 0 || v > 1 {
		return 0, cli.Usage("invalid percentage %q, want 0%% to 100%%", s)
	}
	return v, nil
}
