package main

import (
	"context"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/node"
)

func (a *app) faultCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "fault",
		Short: "Inject network or clock faults into a test node (needs test_faults: true)",
	}
	verb := func(use, short string, f func() (node.Fault, error)) *cobra.Command {
		var t target
		c := &cobra.Command{
			Use:     use,
			Short:   short,
			Example: "  swarmd fault " + use + " --config ./home/node-1/swarmd.yaml",
			Args:    cobra.NoArgs,
			RunE: func(cmd *cobra.Command, _ []string) error {
				want, err := f()
				if err != nil {
					return err
				}
				admin, err := a.admin(t)
				if err != nil {
					return err
				}
				ctx, cancel := context.WithTimeout(cmd.Context(), askTimeout)
				defer cancel()
				if err := admin.SetFault(ctx, want); err != nil {
					return cli.Fail("inject the fault", err, "swarmd init --test-faults",
						"swarmd run --test_faults true")
				}
				return nil
			},
		}
		configFlag(c, &t.file)
		c.Flags().StringVar(&t.socket, "admin", "", "admin socket `PATH`, instead of the configuration's")
		return c
	}
	var delay time.Duration
	var loss string
	slow := verb("slow", "Add delay and packet loss to the node's traffic to other nodes",
		func() (node.Fault, error) {
			share, err := parseShare(loss)
			return node.Fault{DelayMS: delay.Milliseconds(), Loss: share}, err
		})
	slow.Flags().DurationVar(&delay, "latency", 0, "added delay")
	slow.Flags().StringVar(&loss, "loss", "0%", "share of packets to drop")
	var ahead time.Duration
	clock := verb("clock", "Shift the node's clock", func() (node.Fault, error) {
		return node.Fault{ClockMS: ahead.Milliseconds()}, nil
	})
	clock.Flags().DurationVar(&ahead, "ahead", 0, "offset from the machine's clock; negative is behind")
	cmd.AddCommand(
		verb("cut", "Disconnect the node from the other nodes",
			func() (node.Fault, error) { return node.Fault{Cut: true}, nil }),
		verb("heal", "Remove all injected faults", func() (node.Fault, error) {
			return node.Fault{},
				nil
		}),
		slow,
		clock,
	)
	return cmd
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
