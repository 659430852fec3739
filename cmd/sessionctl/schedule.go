package main

import (
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/render"
	"github.com/starling-swarm/starling/cmd/internal/app/service"
)

func (a *app) scheduleCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "schedule",
		Short: "List or cancel messages scheduled with send --at",
		Long: `schedule shows the messages that "send --at" has scheduled on any of your devices. A
message is sent once it is due and one of your devices is connected: by a daemon, by
"listen", or by the next command. Its files wait in a note to yourself, for up to a week.`,
		GroupID: "talk",
		Example: `  sessionctl send bob "happy birthday" --at 08:00
  sessionctl schedule list`,
	}
	c.AddCommand(bind(a, listCommand("schedule"), (*service.Service).ListScheduled, noParams, a.writeSchedule),
		bind(a, &cobra.Command{Use: "cancel MESSAGE", Example: "  sessionctl schedule cancel 3f9a2c1b",
			Args: exactly("MESSAGE")}, (*service.Service).Unschedule, messageArg, writeSummary))
	return c
}

func (a *app) writeSchedule(w io.Writer, _ render.Style, all []client.Scheduled) {
	if len(all) == 0 {
		fmt.Fprintln(w, "no scheduled messages")
		return
	}
	t := render.NewTable("ID", "AT", "TO", "TEXT")
	for _, m := range all {
		text := render.Shorten(render.Printable(m.Text), 40)
		if len(m.Files) > 0 {
			text += " (" + render.Count(len(m.Files), "file") + ")"
		}
		if m.Held {
			text += " (held: see device list)"
		}
		t.Row(m.ID.Short(), render.Minute(m.At, a.zone), a.peerLabel(m.Peer), text)
	}
	t.Write(w)
}
