package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/cmd/internal/app/render"
	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
	"github.com/starling-swarm/starling/cmd/internal/app/view"
	"github.com/starling-swarm/starling/cmd/sessionctl/internal/bench"
	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/scratch"
)

func (a *app) benchFileCommand() *cobra.Command {
	var size int64
	c := &cobra.Command{
		Use:   "file [--size BYTES]",
		Short: "Speed of a file transfer from one device to another",
		Long: `file sends a file five times between two new accounts and reports the median run: from
Send, through three relays and onto the disks of a majority, to the last byte at the
recipient. Then it measures message latency with and without a concurrent transfer.

Without --cluster the nodes run in one process and both clients in another, so the memory
figure is the clients' alone. As baselines, it then stores the same amount without relays
and copies it over a loopback TLS connection into a synced file.`,
		Example: `  sessionctl bench file
  sessionctl bench file --size 100000000 --json`,
		Args: exactly(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if size < 1 {
				return cli.Usage("--size %d: want 1 or more", size)
			}
			answer := func(doc sessionapi.BenchFile) error {
				return a.Answer("bench.file", doc, func(w io.Writer, _ render.Style) { view.WriteFileBench(w, doc) })
			}
			if a.Cluster == "" {
				doc, err := a.fileOnEmbedded(cmd, size)
				if err != nil {
					return err
				}
				return answer(doc)
			}
			return a.onCluster(cmd, func(ctx context.Context, r *bench.Run) error {
				doc, err := r.File(ctx, size)
				if err != nil {
					return err
				}
				return answer(doc)
			})
		},
	}
	c.Flags().Int64Var(&size, "size", 10_000_000, "a file of `BYTES`")
	return c
}

// fileOnEmbedded starts a cluster in this process and runs the benchmark's clients in a child process.
func (a *app) fileOnEmbedded(cmd *cobra.Command, size int64) (doc sessionapi.BenchFile, err error) {
	ctx, cancel := a.Deadline(cmd.Context(), benchTimeout)
	defer cancel()
	tmp, err := scratch.Make("bench")
	if err != nil {
		return doc, cli.Fail("bench", err)
	}
	defer tmp.Remove()
	var direct bench.Direct
	cfg := node.EmbeddedConfig{Name: "bench", Dir: filepath.Join(tmp.Path, "cluster"), QuotaBytes: benchQuota,
		Storage: direct.Watch}
	c, err := a.embedded(ctx, cfg)
	if err != nil {
		return doc, err
	}
	defer func() { err = errors.Join(err, c.Close()) }()
	self, err := os.Executable()
	if err != nil {
		return doc, cli.Fail("bench", err)
	}
	stop := a.Waiting("sending a file")
	clients := exec.CommandContext(ctx, self, "--cluster", filepath.Join(c.Dir(), "cluster.json"), "--json",
		"bench", "file", "--size", fmt.Sprint(size))
	var errs bytes.Buffer
	clients.Stderr = &errs
	out, err := clients.Output()
	stop()
	if err != nil {
		return doc, cli.Fail("bench", fmt.Errorf("%w: %s", err, render.Printable(errs.String())))
	}
	if err := json.Unmarshal(out, &doc); err != nil {
		return doc, cli.Fail("bench", err)
	}
	doc.Cluster = embeddedLabel
	if doc.Direct, err = direct.Store(ctx, size); err == nil {
		doc.Copy, err = bench.Copy(ctx, tmp.Path, size)
	}
	return doc, a.WrapError("bench", err)
}
