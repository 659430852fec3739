package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"os/user"
	"strings"

	"github.com/starling-swarm/starling/internal/node"
)

// packagedOwner returns the UID:GID of the package's user, and whether the package is installed.
func packagedOwner() (owner string, ok bool) {
	if _, err := os.Stat(node.PackagedDir); err != nil {
		return "", false
	}
	u, err := user.Lookup("swarmd")
	if err != nil {
		return "", false
	}
	return u.Uid + ":" + u.Gid, true
}

// hasSystemd reports whether systemd runs this machine, as sd_booted(3) does.
func hasSystemd() bool {
	_, err := os.Stat("/run/systemd/system")
	return err == nil
}

func startService(ctx context.Context) error {
	out, err := exec.CommandContext(ctx, "systemctl", "enable", "--now", "swarmd").CombinedOutput()
	if err != nil {
		return fmt.Errorf("systemctl: %w: %s", err, strings.TrimSpace(string(out)))
	}
	return nil
}
