package main

import (
	"encoding/json"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/cmd/internal/app/refs"
	"github.com/starling-swarm/starling/cmd/internal/app/render"
	"github.com/starling-swarm/starling/cmd/internal/app/service"
	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
	"github.com/starling-swarm/starling/cmd/sessionctl/internal/daemon"
	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/fault"
)

func (a *app) rpcCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "rpc METHOD [JSON]",
		Short: "Call a method of the daemon and print its result",
		Long: `rpc calls a method of the running daemon and prints the result as JSON. "sessionctl
schema" lists the methods, and "sessionctl schema METHOD" describes one.`,
		GroupID: "bots",
		Example: `  sessionctl rpc conv.list
  sessionctl rpc send '{"to": "bob", "text": "lunch?", "wait": "delivered"}'`,
		Args: between(1, "METHOD", "JSON"),
		RunE: func(cmd *cobra.Command, args []string) error {
			m, err := a.method(args[0])
			if err != nil {
				return err
			}
			params := json.RawMessage("{}")
			if len(args) > 1 {
				params = json.RawMessage(args[1])
			}
			if !json.Valid(params) {
				return cli.Usage("rpc %s: the parameters are not valid JSON", m.Name)
			}
			conn := a.DialHost(cmd.Context())
			if conn == nil {
				return a.svc.NoDaemon("rpc " + m.Name)
			}
			defer conn.Close()
			if err := a.passFlagsToHolder(cmd.Context()); err != nil {
				return err
			}
			stop, err := a.watchHolder(cmd.Context(), conn)
			if err != nil {
				return err
			}
			result, err := daemon.Call(cmd.Context(), conn, m.Name, params)
			if err := stop(err); err != nil {
				return err
			}
			_, err = fmt.Fprintf(a.Out, "%s\n", result)
			return err
		},
		ValidArgsFunction: completeMethods,
	}
}

func (a *app) schemaCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "schema [METHOD|EVENT]",
		Short: "Describe the daemon's methods and events",
		Long: `schema prints the API reference in Markdown or, with --json, the JSON Schemas of all
methods and events. With a METHOD it prints the schema of its parameters, whose key
"result" describes the result. With a kind of EVENT it prints that event's schema.`,
		GroupID: "bots",
		Example: `  sessionctl schema
  sessionctl schema group.add
  sessionctl schema message.changed
  sessionctl schema conv.list | jq .result`,
		Args: between(0, "METHOD"),
		RunE: func(_ *cobra.Command, args []string) error {
			if len(args) == 0 {
				var doc sessionapi.Methods
				for _, m := range service.Methods() {
					doc.Methods = append(doc.Methods, m.Schema())
				}
				for _, k := range sessionapi.EventKinds {
					doc.Events = append(doc.Events, service.EventSchema(k))
				}
				return a.Answer("schema", doc, func(w io.Writer, _ render.Style) { service.WriteReference(w) })
			}
			schema, err := a.schemaOf(args[0])
			if err != nil {
				return err
			}
			b, err := json.MarshalIndent(schema, "", "  ")
			if err == nil {
				_, err = fmt.Fprintf(a.Out, "%s\n", b)
			}
			return err
		},
		ValidArgsFunction: completeMethods,
	}
}

// schemaOf returns the schema of a method or a kind of event.
func (a *app) schemaOf(name string) (any, error) {
	for _, k := range sessionapi.EventKinds {
		if k.Name == name {
			return service.EventSchema(k), nil
		}
	}
	m, err := a.method(name)
	if err != nil {
		return nil, err
	}
	return m.Schema(), nil
}

// method finds a method by its name.
func (a *app) method(name string) (*service.Method, error) {
	var all []string
	for _, m := range service.Methods() {
		if m.Name == name {
			return m, nil
		}
		all = append(all, m.Name)
	}
	e := cli.Fail("method "+name, fault.New(fault.NotFound, "", "not found"), a.Self()+" schema")
	e.Typed, e.Meant = name, cli.Words(refs.Nearest(name, all)...)
	return nil, e
}

func completeMethods(_ *cobra.Command, args []string, _ string) (names []string, _ cobra.ShellCompDirective) {
	if len(args) == 0 {
		for _, m := range service.Methods() {
			names = append(names, m.Name+"\t"+m.Summary)
		}
	}
	return names, cobra.ShellCompDirectiveNoFileComp
}
