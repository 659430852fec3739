package main

import (
	"strconv"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/cmd/internal/app/service"
	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
	"github.com/starling-swarm/starling/internal/cli"
)

func (a *app) pollCommand() *cobra.Command {
	c := &cobra.Command{Use: "poll", Short: "Create polls and vote in them", GroupID: "talk",
		Example: `  sessionctl poll create team "Which day?" Friday Saturday
  sessionctl poll vote last:team 2`}
	closeCommand := &cobra.Command{Use: "close MESSAGE", Args: exactly("MESSAGE"),
		Long: `close fetches the votes in one of your polls, and sends them to everyone as its result.
Later votes do not count, and the poll cannot be reopened.`,
		Example: "  sessionctl poll close last:team"}
	showCommand := &cobra.Command{Use: "show MESSAGE", Args: exactly("MESSAGE"),
		Example: "  sessionctl poll show last:team --json"}
	c.AddCommand(a.pollCreateCommand(), a.pollVoteCommand(),
		bind(a, closeCommand, (*service.Service).ClosePoll, messageArg, a.writeMessage),
		bind(a, showCommand, (*service.Service).ShowPoll, messageArg, a.writeMessage))
	return c
}

func (a *app) pollCreateCommand() *cobra.Command {
	var r sessionapi.PollCreateRequest
	c := &cobra.Command{
		Use: "create PEER QUESTION OPTION... [--multiple]",
		Long: `create sends a question with 2 to 12 options. Everyone in the conversation sees who voted
for what. A poll cannot be edited.`,
		Example:           `  sessionctl poll create team "Which days?" Friday Saturday Sunday --multiple`,
		Args:              atLeast("PEER", "QUESTION", "OPTION"),
		ValidArgsFunction: a.completePeers,
		RunE: func(cmd *cobra.Command, args []string) error {
			r.Peer, r.Question, r.Options = args[0], args[1], args[2:]
			sent, err := a.svc.CreatePoll(cmd.Context(), r)
			return a.showSent(cmd, sent, err)
		},
	}
	c.Flags().BoolVar(&r.Multiple, "multiple", false, "a voter may choose several options")
	deliveryFlags(c, &r.ID, &r.Wait)
	return c
}

func (a *app) pollVoteCommand() *cobra.Command {
	return &cobra.Command{
		Use:     "vote MESSAGE [N...]",
		Long:    "vote replaces your vote. Options count from 1; without any, the vote is withdrawn.",
		Example: "  sessionctl poll vote last:team 1 3",
		Args:    atLeast("MESSAGE"),
		RunE: func(cmd *cobra.Command, args []string) error {
			r := sessionapi.PollVoteRequest{Message: args[0]}
			for _, arg := range args[1:] {
				n, err := strconv.Atoi(arg)
				if err != nil {
					return cli.Usage("poll vote: %q: want the number of an option", arg)
				}
				r.Options = append(r.Options, n)
			}
			m, err := a.svc.Vote(cmd.Context(), r)
			return show(a, cmd, m, err, a.writeMessage)
		},
	}
}
