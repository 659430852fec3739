package main

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/cluster"
	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/node"
)

// slotOrder is an order about slots: what it says before it is given, and how one sees that it is carried
// out.
type slotOrder struct {
	cluster.Order
	foresee string
	done    func(*node.Status) bool
}

// slotCommands are the verbs that move hash slots, and the mailboxes in them, from swarm to swarm.
func (a *app) slotCommands() []*cobra.Command {
	var to string
	move := a.slotCommand("move-slots FIRST[-LAST] --to SWARM", "Move hash slots to a swarm",
		"swarmd swarm show lists the slots of a swarm.", "move-slots 0-31 --to 2", 1,
		func(s *node.Status, args []string) (o slotOrder, err error) {
			first, last, ranged := strings.Cut(args[0], "-")
			if !ranged {
				last = first
			}
			from, err1 := strconv.ParseUint(first, 10, 12)
			until, err2 := strconv.ParseUint(last, 10, 12)
			if err1 != nil || err2 != nil || from > until {
				return o, cli.Fail("move slots "+args[0], fault.New(fault.Invalid, "",
					"want numbers from 0 to %d, as in 0-31", ident.SlotCount-1))
			}
			w, err := a.swarmNamed(s, to)
			if err != nil {
				return o, err
			}
			o.Order = cluster.Order{Verb: cluster.MoveSlots, Slots: cluster.Transfer{First: ident.Slot(from),
				Last: ident.Slot(until), To: ident.SwarmID(w.ID)}}
			o.done = func(s *node.Status) bool {
				return slotsIn(s, w.ID, int(from),
					int(until)) == int(until-from)+1
			}
			o.foresee = fmt.Sprintf("%s would move to swarm %d",
				count(int(until-from)+1-slotsIn(s, w.ID, int(from),
					int(until)), "slot"), w.ID)
			return o, nil
		})
	move.Flags().StringVar(&to, "to", "", "the destination `SWARM`")
	_ = move.MarkFlagRequired("to") // it exists
	return []*cobra.Command{
		a.slotCommand("split SWARM", "Move half of a swarm's slots to a new swarm",
			"The cluster also splits one swarm automatically for each node that joins.", "split 1", 1,
			a.splitOrder),
		a.slotCommand("merge SWARM INTO", "Move all slots of a swarm to another one, and remove it", "",
			"merge 4 1", 2, a.mergeOrder),
		move,
		a.slotCommand("halt", "Cancel all slot moves that have not finished", "", "halt", 0,
			func(s *node.Status, _ []string) (slotOrder, error) {
				left := 0
				if s.Slots != nil {
					left = s.Slots.Count() + s.Slots.Behind
				}
				return slotOrder{Order: cluster.Order{Verb: cluster.Halt},
					done: func(*node.Status) bool { return true }, foresee: count(left, "slot") +
						" would stay"}, nil
			}),
	}
}

func (a *app) splitOrder(s *node.Status, args []string) (o slotOrder, err error) {
	w, err := a.swarmNamed(s, args[0])
	if err != nil {
		return o, err
	}
	leave := w.Slots / 2
	if s.Slots != nil && s.Slots.From == w.ID { // it is being split
		leave = s.Slots.Count() + s.Slots.Behind
	}
	o.Order = cluster.Order{Verb: cluster.Split, Slots: cluster.Transfer{From: ident.SwarmID(w.ID)}}
	o.done = func(s *node.Status) bool { return slotsIn(s, w.ID, 0, ident.SlotCount-1) <= w.Slots-leave }
	o.foresee = fmt.Sprintf("%d of the %d slots of swarm %d would move to a new swarm", leave, w.Slots, w.ID)
	return o, nil
}

func (a *app) mergeOrder(s *node.Status, args []string) (o slotOrder, err error) {
	from, err := a.swarmNamed(s, args[0])
	if err != nil {
		return o, err
	}
	to, err := a.swarmNamed(s, args[1])
	if err != nil {
		return o, err
	}
	o.Order = cluster.Order{Verb: cluster.Merge, Slots: cluster.Transfer{From: ident.SwarmID(from.ID),
		To: ident.SwarmID(to.ID)}}
	o.done = func(s *node.Status) bool { return slotsIn(s, from.ID, 0, ident.SlotCount-1) == 0 }
	o.foresee = fmt.Sprintf("%s of swarm %d would move to swarm %d, and swarm %d would be removed",
		count(from.Slots, "slot"), from.ID, to.ID, from.ID)
	return o, nil
}

func (a *app) swarmNamed(s *node.Status, id string) (*node.SwarmStatus, error) {
	for i := range s.Swarms {
		if w := &s.Swarms[i]; w.ID != 0 && strconv.FormatUint(uint64(w.ID), 10) == id {
			return w, nil
		}
	}
	return nil, cli.Fail("find swarm "+id, fault.NotFound, "swarmd swarm list")
}

// slotsIn counts the slots from first to last that a swarm has.
func slotsIn(s *node.Status, swarm uint32, first, last int) (n int) {
	for _, w := range s.Swarms {
		for _, r := range w.Ranges {
			if w.ID == swarm {
				n += max(0, min(r.Last, last)-max(r.First, first)+1)
			}
		}
	}
	return n
}

func (a *app) slotCommand(use, short, long, example string, args int,
	order func(*node.Status, []string) (slotOrder, error)) *cobra.Command {
	v := &orderVerb{a: a}
	var detach bool
	c := &cobra.Command{
		Use: use, Short: short, Args: cobra.ExactArgs(args),
		Long: strings.TrimSpace(long + "\n\nRequests are delayed only briefly. The cluster continues if " +
			"this " +
			"command is interrupted. Run it again to see the progress."),
		Example: "  swarmd swarm " + example +
			" --admin-key ./home/admin.key --config ./home/node-1/swarmd.yaml",
		RunE: func(cmd *cobra.Command, args []string) error {
			s, err := a.ask(cmd.Context(), v.t)
			if err != nil {
				return err
			}
			o, err := order(s, args)
			if err != nil {
				return err
			}
			if v.dryRun {
				if a.json {
					return cli.WriteJSON(cmd.OutOrStdout(), "swarm.foresee",
						map[string]any{"what": o.foresee})
				}
				_, err = fmt.Fprintln(cmd.OutOrStdout(), o.foresee)
				return err
			}
			if err := v.order(cmd.Context(), o.Order); err != nil {
				return err
			}
			if detach {
				_, err = fmt.Fprintf(cmd.OutOrStdout(), "order accepted; see %s\n", v.commandLine("status"))
				return err
			}
			return v.followSlots(cmd, o)
		},
	}
	v.flags(c)
	c.Flags().BoolVar(&detach, "detach", false, "do not wait for completion")
	return c
}

// orderSeen is how long it may take until a node knows of an order.
const orderSeen = 5 * time.Second

// followSlots shows how slots move, until they are there or nothing moves any more.
func (v *orderVerb) followSlots(cmd *cobra.Command, o slotOrder) error {
	shown, still := "", time.Now()
	for {
		s, err := v.a.ask(cmd.Context(), v.t)
		switch {
		case err != nil:
		case s.Slots != nil:
			still = time.Now()
			if text := s.Moves[len(s.Moves)-1]; text != shown {
				fmt.Fprintln(cmd.ErrOrStderr(), text)
				shown = text
			}
		case o.done(s) && v.a.json:
			return cli.WriteJSON(cmd.OutOrStdout(), "swarm.order", map[string]any{"swarms": s.Swarms})
		case o.done(s):
			return printSwarms(cmd.OutOrStdout(), s)
		case time.Since(still) > orderSeen:
			return &cli.Error{What: "the slots did not move: the move was halted, or the swarms' copies " +
				"differ",
				Exit: cli.ExitFailed, Code: "NET-108", Try: []string{v.commandLine("status")}}
		}
		select {
		case <-time.After(500 * time.Millisecond):
		case <-cmd.Context().Done():
			return cmd.Context().Err()
		}
	}
}
