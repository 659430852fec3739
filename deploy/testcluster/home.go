package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/starling-swarm/starling/internal/clictx"
)

// contextName is the cluster's name in its home.
const contextName = "testcluster"

// users are the names of the people in a new home. They are not Alice and Bob, whose profiles users' scripts
// create there.
var users = [2]string{"Ada", "Ben"}

// home returns the directory of the cluster's profiles. They are kept apart from the user's own, because they are
// useless once the cluster is removed.
func (c *cluster) home() string { return filepath.Join(c.out, "testhome") }

// prepareHome gives a new cluster's home two users and a context, so that further profiles need no --cluster.
func (c *cluster) prepareHome(ctx context.Context) error {
	clusterFile, err := os.ReadFile(c.clusterFile())
	if err != nil {
		return fmt.Errorf("read the cluster file: %w; the Docker engine must share this machine's files", err)
	}
	if err := c.claimHome(clusterFile); err != nil {
		return err
	}
	if _, err := clictx.Resolve(c.home(), contextName); err == nil {
		return nil
	}
	if err := c.step("create Ada and Ben", func() error { return c.introduce(ctx, users) }); err != nil {
		return err
	}
	// The context is stored last, so that the next "up" completes an interrupted one.
	return clictx.Add(c.home(), contextName, clusterFile)
}

// claimHome removes the profiles of a cluster that was removed by other means than down. A copy of the cluster file
// records the cluster that they belong to.
func (c *cluster) claimHome(clusterFile []byte) error {
	record := filepath.Join(c.home(), ".testcluster")
	if previous, err := os.ReadFile(record); err == nil && !bytes.Equal(previous, clusterFile) {
		fmt.Fprintf(c.stderr, "The cluster is new: removing the previous one's profiles in %s\n", c.path(c.home()))
		if err := os.RemoveAll(c.home()); err != nil {
			return err
		}
	}
	if err := os.MkdirAll(c.home(), 0o700); err != nil {
		return err
	}
	return os.WriteFile(record, clusterFile, 0o600)
}

// introduce makes two people each other's contacts. It creates the accounts that do not exist.
func (c *cluster) introduce(ctx context.Context, names [2]string) error {
	sessionctl, err := c.sessionctl(ctx)
	if err != nil {
		return err
	}
	as := func(name string, args ...string) (string, error) {
		return c.execute(ctx, sessionctl(append([]string{"--json", "-p", strings.ToLower(name)}, args...)...))
	}
	var accounts [2]struct {
		ID string `json:"account_id"`
	}
	for i, name := range names {
		out, err := as(name, "account", "show")
		if err != nil {
			out, err = as(name, "init", "--name", name)
		}
		if err == nil {
			err = json.Unmarshal([]byte(out), &accounts[i])
		}
		if err != nil {
			return err
		}
	}
	for i, name := range names {
		if _, err := as(name, "contact", "add", accounts[1-i].ID, "--nick", strings.ToLower(names[1-i])); err != nil {
			return err
		}
	}
	return nil
}

// sessionctl compiles the program for this machine, and returns a function that makes its commands for the cluster.
// "go run" would link it for each command, and hide its exit code.
func (c *cluster) sessionctl(ctx context.Context) (func(args ...string) command, error) {
	dir := filepath.Join(c.root, "bin", "testcluster-host")
	_, err := c.execute(ctx, command{args: []string{"go", "build", "-C", c.root, "-buildvcs=false", "-ldflags", "-s -w",
		"-o", dir + string(filepath.Separator), "./cmd/sessionctl"}})
	return func(args ...string) command {
		program := []string{filepath.Join(dir, "sessionctl"), "--home", c.home(), "--cluster", c.clusterFile()}
		return command{args: append(program, args...)}
	}, err
}
