package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"

	"github.com/starling-swarm/starling/internal/node/webapp"
)

// portTaken matches the errors of Docker Engine and Docker Desktop for a port that cannot be published.
var portTaken = regexp.MustCompile(`(?i).*(address already in use|port is already allocated|ports are not available).*`)

const portAdvice = "a port is in use: stop the program or the other cluster that has it, and repeat the command"

// A cluster is one Compose project of a checkout.
type cluster struct {
	root    string // of the checkout
	workDir string // printed paths are relative to it
	out     string // holds the cluster file and the profiles
	project string

	stdin          io.Reader
	terminal       bool // stdin and stdout are one
	stdout, stderr io.Writer
	execute        func(context.Context, command) (string, error)
	buildWeb       func(context.Context, webapp.BuildOptions) (string, error)

	// Set by findDocker.
	arch        string // of the engine, as a GOARCH
	composeTool []string
}

func (c *cluster) clusterFile() string { return filepath.Join(c.out, "cluster.json") }

// ownerFile holds the name of the project whose cluster file and profiles are in c.out.
func (c *cluster) ownerFile() string { return filepath.Join(c.out, ".project") }

// checkOwner fails if c.out belongs to another project, whose files up would overwrite and down delete.
func (c *cluster) checkOwner() error {
	owner, _ := os.ReadFile(c.ownerFile()) // missing until the first start
	if len(owner) == 0 || string(owner) == c.project {
		return nil
	}
	return fmt.Errorf("%s has the files of the Compose project %q, not %q: set COMPOSE_PROJECT_NAME to that name, or "+
		"STARLING_OUT to another directory", c.path(c.out), owner, c.project)
}

type upOptions struct {
	web         bool
	nodes, port int // 0: as before, or the default
}

func (c *cluster) up(ctx context.Context, o upOptions) error {
	if err := c.checkOwner(); err != nil {
		return err
	}
	if err := c.findDocker(ctx); err != nil {
		return err
	}
	if err := c.buildImage(ctx, o.web); err != nil {
		return err
	}
	l, err := c.chooseLayout(ctx, o)
	if err != nil {
		return err
	}
	if err := c.step("start the containers", func() error { return c.startContainers(ctx, l) }); err != nil {
		return err
	}
	if err := c.heal(ctx); err != nil {
		return err
	}
	// Each change of the source leaves an image without a name. A failure only costs its space.
	_, _ = c.docker(ctx, "image", "prune", "--force", "--filter", "label="+contentLabel)
	if err := c.prepareHome(ctx); err != nil {
		return err
	}
	return c.printNext(ctx, l, o.web)
}

// chooseLayout returns the layout of the existing cluster, which the options must not contradict, or that of a new one.
func (c *cluster) chooseLayout(ctx context.Context, o upOptions) (layout, error) {
	l, err := c.readLayout(ctx)
	if err != nil {
		return l, err
	}
	if l.founders == 0 {
		if len(l.added) > 0 { // "docker compose down --volumes" does not know them
			err = c.step("remove the added nodes of the previous cluster", func() error { return c.remove(ctx) })
		}
		return layout{founders: cmp.Or(o.nodes, defaultNodes), port: cmp.Or(o.port, defaultPort)}, err
	}
	startOver := fmt.Sprintf("try: %s down   # deletes the cluster's data", c.self())
	size := len(l.nodes())
	switch {
	case o.port != 0 && o.port != l.port:
		return l, fmt.Errorf("the cluster exists with --port %d, not %d: leave the flag out, or remove the cluster\n%s",
			l.port, o.port, startOver)
	case o.nodes > size:
		return l, fmt.Errorf("the cluster exists with %d nodes, not %d: leave the flag out, or add a node\ntry: %s add",
			size, o.nodes, c.self())
	case o.nodes != 0 && o.nodes != size && o.nodes != l.founders:
		return l, fmt.Errorf("the cluster exists with %d nodes, not %d: leave the flag out, or remove the cluster\n%s",
			size, o.nodes, startOver)
	}
	return l, nil
}

func (c *cluster) startContainers(ctx context.Context, l layout) error {
	if err := os.MkdirAll(c.out, 0o755); err != nil { // Docker would create it for root
		return err
	}
	if err := os.WriteFile(c.ownerFile(), []byte(c.project), 0o644); err != nil {
		return err
	}
	volumes, err := c.nodeVolumes(ctx)
	if err != nil {
		return err
	}
	if err := c.unpauseAll(ctx); err != nil {
		return err
	}
	_, err = c.compose(ctx, l, "up", "--detach", "--no-build")
	if isNetworkGone(err) {
		err = c.recreate(ctx, l)
	}
	if err == nil {
		return nil
	}
	refusal := portTaken.FindString(err.Error())
	if refusal == "" {
		return fmt.Errorf("%w\n%s", err, c.lastLines(ctx, "init"))
	}
	if len(volumes) == 0 { // the new cluster would keep its ports, and has no data yet
		return errors.Join(c.remove(ctx), fmt.Errorf("%s, or choose other ports with --port\n%s", portAdvice, refusal))
	}
	// Otherwise the other nodes would keep running. The volumes stay.
	_, err = c.compose(ctx, l, "down")
	return errors.Join(err, fmt.Errorf("%s\n%s", portAdvice, refusal))
}

// unpauseAll resumes paused containers, which Compose cannot start.
func (c *cluster) unpauseAll(ctx context.Context) error {
	all, err := c.containers(ctx)
	if err != nil {
		return err
	}
	for _, n := range all {
		if n.state != paused {
			continue
		}
		if _, err := c.docker(ctx, "unpause", n.container); err != nil {
			return err
		}
	}
	return nil
}

func (c *cluster) down(ctx context.Context) error {
	if err := c.checkOwner(); err != nil {
		return err
	}
	if err := c.findDocker(ctx); err != nil {
		return err
	}
	if err := c.step("remove the cluster, its data and its profiles", func() error { return c.remove(ctx) }); err != nil {
		return err
	}
	_, _ = c.docker(ctx, "image", "rm", c.image()) // there may be none, and a failure only costs its space
	return nil
}

// remove deletes the containers, the volumes and the files in c.out.
func (c *cluster) remove(ctx context.Context) error {
	volumes, err := c.nodeVolumes(ctx)
	if err != nil {
		return err
	}
	l := layout{founders: defaultNodes, port: defaultPort}
	for _, number := range volumes {
		if number > l.founders {
			l.added = append(l.added, number)
		}
	}
	// A node of host.yml has the same project name by default, so --remove-orphans would remove it.
	if _, err := c.compose(ctx, l, "down", "--volumes"); err != nil {
		return err
	}
	return errors.Join(os.RemoveAll(c.clusterFile()), os.RemoveAll(c.home()), os.RemoveAll(c.composeFile()),
		os.RemoveAll(c.ownerFile()))
}
