package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// engineTimeout limits the wait for the first answer of the Docker engine.
const engineTimeout = 30 * time.Second

// findDocker finds the engine's architecture and the installed Compose.
func (c *cluster) findDocker(ctx context.Context) error {
	err := c.findEngine(ctx)
	if err == nil {
		err = c.findCompose(ctx)
	}
	if err != nil {
		return fmt.Errorf("%w\ntry: %s dev --users alice,bob   # swarmd dev needs no Docker", err, c.goRun("cmd/swarmd"))
	}
	return nil
}

func (c *cluster) findEngine(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, engineTimeout)
	defer cancel()
	version, err := c.docker(ctx, "version", "--format", "{{json .}}")
	switch {
	case errors.Is(err, exec.ErrNotFound):
		return errors.New("find Docker: it is not installed")
	case err != nil && strings.Contains(err.Error(), "permission denied"):
		return fmt.Errorf("this user may not use Docker: join the group \"docker\" and log in again\n%w", err)
	case err != nil:
		return fmt.Errorf("the Docker engine does not answer: start it\n%w", err)
	}
	platform, err := enginePlatformOf(version)
	if err != nil {
		return err
	}
	arch, ok := strings.CutPrefix(platform, "linux/")
	if !ok {
		return fmt.Errorf("the Docker engine runs containers for %q: switch it to Linux containers", platform)
	}
	c.arch = arch
	return nil
}

// enginePlatformOf returns the OS/ARCH in the output of "docker version". Podman's docker command names it in one field,
// and has a server only if the containers run on another machine.
func enginePlatformOf(version string) (string, error) {
	var v struct {
		Client, Server struct{ Os, Arch, OsArch string }
	}
	if err := json.Unmarshal([]byte(version), &v); err != nil {
		return "", fmt.Errorf("read the output of docker version: %w", err)
	}
	if v.Server.Arch != "" {
		return v.Server.Os + "/" + v.Server.Arch, nil
	}
	if platform := cmp.Or(v.Server.OsArch, v.Client.OsArch); platform != "" {
		return platform, nil
	}
	return "", errors.New("the Docker engine does not answer: start it")
}

func (c *cluster) findCompose(ctx context.Context) error {
	for _, tool := range [][]string{{"docker", "compose"}, {"docker-compose"}} {
		if _, err := c.execute(ctx, command{args: append(tool, "version")}); err == nil {
			c.composeTool = tool
			return nil
		}
	}
	return errors.New("find Compose: install Docker's compose plugin, or docker-compose 1.29 or later")
}

func (c *cluster) docker(ctx context.Context, args ...string) (string, error) {
	return c.execute(ctx, command{args: append([]string{"docker"}, args...)})
}

func (c *cluster) composePath(name string) string {
	return filepath.Join(c.root, "deploy", "compose", name)
}

func (c *cluster) compose(ctx context.Context, l layout, args ...string) (string, error) {
	cmd, err := c.composeCommand(ctx, l, args...)
	if err != nil {
		return "", err
	}
	return c.execute(ctx, cmd)
}

// composeCommand returns a command of Compose for a layout's file and the user's override. The files are named because
// COMPOSE_FILE may select a real node, as in docs/host/containers.md.
func (c *cluster) composeCommand(ctx context.Context, l layout, args ...string) (command, error) {
	if c.composeTool == nil {
		if err := c.findCompose(ctx); err != nil {
			return command{}, err
		}
	}
	if err := c.writeComposeFile(l); err != nil {
		return command{}, err
	}
	options := []string{"--project-name", c.project, "--file", c.composeFile(), "--project-directory", c.composePath("")}
	override := c.composePath("docker-compose.override.yml")
	if _, err := os.Stat(override); err == nil {
		options = append(options, "--file", override)
	}
	return command{
		args: slices.Concat(c.composeTool, options, args),
		env: []string{"COMPOSE_PROJECT_NAME=" + c.project, "STARLING_OUT=" + c.out,
			"COMPOSE_REMOVE_ORPHANS=false", enginePlatform},
	}, nil
}

// enginePlatform clears a user's choice of another platform than the engine's, for which the programs are compiled.
const enginePlatform = "DOCKER_DEFAULT_PLATFORM="

// swarmd runs a command of swarmd in a node's container.
func (c *cluster) swarmd(ctx context.Context, n *node, args ...string) (string, error) {
	return c.docker(ctx, append([]string{"exec", "--env", "SWARMD_CONFIG=" + nodeConfig, n.container, "swarmd"}, args...)...)
}
