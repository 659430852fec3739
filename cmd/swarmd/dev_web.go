package main

import (
	"context"
	"fmt"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/node/webapp"
	"github.com/starling-swarm/starling/internal/node/webgate"
	"github.com/starling-swarm/starling/internal/transport/ports"
)

// devWebNodes is the number of nodes that accept browsers. The first also serves the app.
const devWebNodes = 2

// serveDevWeb starts web endpoints on loopback. It builds the app if the source is at hand, and otherwise uses the
// installed one. release returns the ports.
func serveDevWeb(cmd *cobra.Command, cluster *node.Embedded, o devOptions) (release func(), err error) {
	dir := o.webDir
	if _, noSource := webapp.Source(cmd.Context()); dir == "" && noSource == nil {
		fmt.Fprintln(cmd.ErrOrStderr(), "building the web app; the first time takes a few minutes...")
		dir = filepath.Join(cluster.Dir(), "web")
		if _, err := webapp.Build(cmd.Context(), webapp.BuildOptions{Out: dir, Uncompressed: true}); err != nil {
			return nil, err
		}
	}
	base, err := ports.Take(devWebNodes)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(cmd.Context(), devStart)
	defer cancel()
	for i := range devWebNodes {
		web := webgate.Config{Host: "localhost", Port: base + i, AppDir: dir, NoApp: i > 0}
		if i == 0 && o.webPort != 0 {
			web.Port = o.webPort
		}
		if err := cluster.SetWeb(ctx, i, web); err != nil {
			ports.Return(base)
			return nil, err
		}
	}
	return func() { ports.Return(base) }, nil
}
