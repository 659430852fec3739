package main

import (
	"context"
	"encoding/json"
	"fmt"
	"path/filepath"
	"strings"
	"time"

	"github.com/starling-swarm/starling/internal/text/plain"
)

// step runs work, and prints its name, a dot every few seconds and its duration.
func (c *cluster) step(name string, work func() error) error {
	fmt.Fprintf(c.stderr, "%s ...", name)
	began := time.Now()
	done := make(chan error)
	go func() { done <- work() }()
	for {
		select {
		case <-time.After(3 * time.Second):
			fmt.Fprint(c.stderr, ".")
		case err := <-done:
			if err != nil {
				fmt.Fprintln(c.stderr)
				return fmt.Errorf("%s: %w", name, err)
			}
			fmt.Fprintf(c.stderr, " %.0f s\n", time.Since(began).Seconds())
			return nil
		}
	}
}

// say reports what a command has done.
func (c *cluster) say(format string, args ...any) { fmt.Fprintf(c.stdout, format+"\n", args...) }

// path returns an absolute path as the user would type it in the working directory.
func (c *cluster) path(name string) string {
	if relative, err := filepath.Rel(c.workDir, name); err == nil {
		name = relative
	}
	return plain.Arg(filepath.ToSlash(name))
}

// goRun returns the command that runs the program in a directory of the checkout.
func (c *cluster) goRun(dir string) string {
	path := c.path(filepath.Join(c.root, dir))
	if !strings.HasPrefix(path, ".") {
		path = "./" + path
	}
	return "go run " + path
}

func (c *cluster) self() string { return c.goRun("deploy/testcluster") }

// webLink returns the link for browsers. A ready node has none until the directory lists its app.
func (c *cluster) webLink(ctx context.Context) (string, error) {
	nodes, err := c.nodes(ctx)
	if err != nil {
		return "", err
	}
	var answer struct {
		Link string `json:"web_link"`
	}
	err = poll(ctx, func() (bool, error) {
		out, err := c.swarmd(ctx, nodes[0], "link", "--json")
		if err == nil {
			err = json.Unmarshal([]byte(out), &answer)
		}
		return answer.Link != "", err
	})
	return answer.Link, err
}

// printNext prints commands to paste. They use no variables or comments, which differ between shells.
func (c *cluster) printNext(ctx context.Context, l layout, web bool) error {
	sessionctl := c.goRun("cmd/sessionctl")
	as := func(profile, args string) {
		fmt.Fprintf(c.stdout, "  %s --home %s -p %s %s\n", sessionctl, c.path(c.home()), profile, args)
	}
	fmt.Fprintf(c.stdout, "\nThe cluster of %d nodes is ready. Status page: http://%s/\n", len(l.nodes()), l.pageAddr(1))
	fmt.Fprintln(c.stdout, "\nAda and Ben are each other's contacts. Send a message:")
	as("ada", "send ben hello")
	as("ben", "receive")
	fmt.Fprintln(c.stdout, "\nOpen the messenger:")
	as("ada", "ui")
	fmt.Fprintf(c.stdout, "\nRun the first multi-device scenarios:\n  %s test --quick\n", c.self())
	fmt.Fprintf(c.stdout, "\nBreak it, look, and repair it:\n  %[1]s kill node-3\n  %[1]s status\n  %[1]s heal\n", c.self())
	if web {
		link, err := c.webLink(ctx)
		if err != nil {
			return fmt.Errorf("get the link to the web app: %w", err)
		}
		fmt.Fprintf(c.stdout, "\nOpen the web app:\n  %s\n", link)
	} else {
		fmt.Fprintf(c.stdout, "\nAdd the web app:\n  %s up --web\n", c.self())
	}
	fmt.Fprintf(c.stdout, "\nRemove the cluster, its data and these profiles:\n  %s down\n", c.self())
	return nil
}
