#!/bin/sh
# For a removal, as opposed to an upgrade, dpkg passes "remove" and rpm "0".
set -e
if { [ "$1" = remove ] || [ "$1" = 0 ]; } && [ -d /run/systemd/system ]; then
  systemctl disable --now swarmd swarmd-backup.timer
fi
