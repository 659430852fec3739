#!/bin/sh
# The package owns neither directory, so removing it never deletes keys or mail.
set -e
getent passwd swarmd >/dev/null ||
  useradd --system --user-group --home-dir /var/lib/swarmd --no-create-home --shell /usr/sbin/nologin swarmd
for dir in /etc/swarmd /var/lib/swarmd; do
  [ -d $dir ] || install -d -m 0700 -o swarmd -g swarmd $dir
done
if [ -d /run/systemd/system ]; then
  systemctl daemon-reload
  systemctl try-restart swarmd
fi
[ -e /etc/swarmd/swarmd.yaml ] || echo 'Next: "sudo swarmd create --help", or "sudo swarmd join --help".'
