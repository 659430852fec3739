package main

import (
	"cmp"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/cmd/internal/app/render"
	"github.com/starling-swarm/starling/cmd/internal/app/service"
	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
)

func (a *app) tokenCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "token",
		Short: "Manage tokens for the daemon's HTTP interface",
		Long: `token manages the tokens for "daemon run --http". Scope read can read messages and events;
send can also write, react and mark as read; admin can call every method. --conversation
limits a token to some conversations. The profile stores only hashes, so a token is shown
once.`,
		Example: `  sessionctl daemon token create monitor --scope send --conversation ops`,
	}
	var r sessionapi.TokenCreateRequest
	create := bind(a, &cobra.Command{
		Use: "create NAME [--scope read|send|admin] [--conversation PEER]...",
		Example: `  sessionctl daemon token create monitor --scope send --conversation ops
  curl -H "Authorization: Bearer $TOKEN" -d '{"jsonrpc":"2.0","id":1,"method":"conv.list"}' 127.0.0.1:7788`,
		Args: exactly("NAME"),
	}, (*service.Service).CreateToken, withArgs(&r, &r.Name),
		func(w io.Writer, _ render.Style, t sessionapi.Token) { fmt.Fprintln(w, t.Token) })
	create.Flags().StringVar(&r.Scope, "scope", service.ScopeRead, "`SCOPE`: read, send or admin")
	create.Flags().StringArrayVar(&r.Conversations, "conversation", nil,
		"limit it to the conversation with `PEER`")
	c.AddCommand(create,
		bind(a, listCommand("daemon token"), (*service.Service).ListTokens, noParams,
			func(w io.Writer, _ render.Style, all sessionapi.Tokens) {
				t := render.NewTable("NAME", "SCOPE", "CONVERSATIONS")
				for _, token := range all.Tokens {
					t.Row(token.Name, token.Scope, cmp.Or(strings.Join(token.Conversations, " "), "all"))
				}
				t.Write(w)
			}),
		bind(a, &cobra.Command{Use: "revoke NAME", Example: "  sessionctl daemon token revoke monitor",
			Args: exactly("NAME")}, (*service.Service).RevokeToken, nameArg, writeSummary))
	return c
}
