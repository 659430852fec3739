package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/starling-swarm/starling/internal/node/webapp"
)

// readyTimeout limits the wait for the health checks of started nodes.
const readyTimeout = 2 * time.Minute

// nodes lists the services of the compose file that keep running.
var nodes = []string{"node-1", "node-2", "node-3", "node-4", "node-5"}

// portTaken matches the errors of Docker Engine and Docker Desktop for a port that cannot be published.
var portTaken = regexp.MustCompile(`(?i).*(address already in use|port is already allocated|ports are not available).*`)

// A cluster is one Compose project of a checkout.
type cluster struct {
	root    string // of the checkout
	workDir string // printed paths are relative to it
	out     string // holds the cluster file and the profiles
	project string

	stdout, stderr io.Writer
	execute        func(context.Context, command) (string, error)
	buildWeb       func(context.Context, webapp.BuildOptions) (string, error)

	// Set by findDocker.
	arch        string // of the engine, as a GOARCH
	composeTool []string
}

func (c *cluster) clusterFile() string { return filepath.Join(c.out, "cluster.json") }

// home returns the directory of the cluster's profiles. They are kept apart from the user's own, because they are
// useless once the cluster is removed.
func (c *cluster) home() string { return filepath.Join(c.out, "testhome") }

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

func (c *cluster) up(ctx context.Context, web bool) error {
	if err := c.checkOwner(); err != nil {
		return err
	}
	if err := c.findDocker(ctx); err != nil {
		return err
	}
	if err := c.buildImage(ctx, web); err != nil {
		return err
	}
	if err := c.step("start the containers", func() error { return c.start(ctx) }); err != nil {
		return err
	}
	if err := c.step("wait for the nodes", func() error { return c.awaitNodes(ctx) }); err != nil {
		return err
	}
	// Each change of the source leaves an image without a name. A failure only costs its space.
	_, _ = c.docker(ctx, "image", "prune", "--force", "--filter", "label="+contentLabel)
	if err := c.prepareHome(); err != nil {
		return err
	}
	return c.printNext(ctx, web)
}

func (c *cluster) start(ctx context.Context) error {
	if err := os.MkdirAll(c.out, 0o755); err != nil { // Docker would create it for root
		return err
	}
	if err := os.WriteFile(c.ownerFile(), []byte(c.project), 0o644); err != nil {
		return err
	}
	_, err := c.compose(ctx, "up", "--detach", "--no-build")
	if err == nil {
		return nil
	}
	refusal := portTaken.FindString(err.Error())
	if refusal == "" {
		return fmt.Errorf("%w\n%s", err, c.logs(ctx, "init"))
	}
	// Otherwise the other nodes would keep running. The volumes stay.
	_, err = c.compose(ctx, "down")
	return errors.Join(err, fmt.Errorf("a port is in use: stop the program or the other cluster that has it, and "+
		"repeat the command\n%s", refusal))
}

// awaitNodes returns when all nodes pass their health checks. Its error has the logs of those that do not.
func (c *cluster) awaitNodes(ctx context.Context) error {
	var waiting []string
	err := poll(ctx, func() (bool, error) {
		healthy, err := c.docker(ctx, "ps", "--filter", "label=com.docker.compose.project="+c.project,
			"--filter", "health=healthy", "--format", `{{.Label "com.docker.compose.service"}}`)
		waiting = slices.DeleteFunc(slices.Clone(nodes), func(name string) bool {
			return slices.Contains(strings.Fields(healthy), name)
		})
		return len(waiting) == 0, err
	})
	if errors.Is(err, errNotReady) {
		return fmt.Errorf("%w: %s\n%s\ntry: %s down   # deletes the cluster's data",
			err, strings.Join(waiting, ", "), c.logs(ctx, waiting...), c.self())
	}
	return err
}

var errNotReady = fmt.Errorf("not ready after %v", readyTimeout)

// poll calls ready until it returns true or an error. After readyTimeout it returns errNotReady.
func poll(ctx context.Context, ready func() (bool, error)) error {
	deadline := time.Now().Add(readyTimeout)
	for {
		if done, err := ready(); done || err != nil {
			return err
		}
		if time.Now().After(deadline) {
			return errNotReady
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(time.Second / 2):
		}
	}
}

// prepareHome removes the profiles of a cluster that was removed by other means than down. A copy of the cluster file
// records the cluster that they belong to.
func (c *cluster) prepareHome() error {
	current, err := os.ReadFile(c.clusterFile())
	if err != nil {
		return fmt.Errorf("read the cluster file: %w; the Docker engine must share this machine's files", err)
	}
	record := filepath.Join(c.home(), ".testcluster")
	if previous, err := os.ReadFile(record); err == nil && !bytes.Equal(previous, current) {
		fmt.Fprintf(c.stderr, "The cluster is new: removing the previous one's profiles in %s\n", c.path(c.home()))
		if err := os.RemoveAll(c.home()); err != nil {
			return err
		}
	}
	if err := os.MkdirAll(c.home(), 0o700); err != nil {
		return err
	}
	return os.WriteFile(record, current, 0o600)
}

func (c *cluster) down(ctx context.Context) error {
	if err := c.checkOwner(); err != nil {
		return err
	}
	if err := c.findDocker(ctx); err != nil {
		return err
	}
	return c.step("remove the cluster, its data and its profiles", func() error {
		// A node of host.yml has the same project name by default, so --remove-orphans would remove it.
		if _, err := c.compose(ctx, "down", "--volumes"); err != nil {
			return err
		}
		return errors.Join(os.RemoveAll(c.clusterFile()), os.RemoveAll(c.home()), os.RemoveAll(c.ownerFile()))
	})
}
