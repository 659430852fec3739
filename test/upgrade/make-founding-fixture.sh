#!/usr/bin/env bash
# Records a cluster without users whose directory has no snapshot, as the binaries of one commit leave it on disk. Its nodes
# replay the directory's log from the founding.
#
#   test/upgrade/make-founding-fixture.sh COMMIT      writes testdata/founding/COMMIT.tar.zst, for a release
#   test/upgrade/make-founding-fixture.sh . ARCHIVE   records the working tree
#
# Needs git, Go, jq and zstd, and the ports from BASE_PORT (default 27700) on 127.0.0.1.
set -Eeuo pipefail
commit=${1:?usage: make-founding-fixture.sh COMMIT [ARCHIVE]}
here=$(cd "$(dirname "$0")" && pwd)
# shellcheck source=test/upgrade/fixture-lib.sh
. "$here/fixture-lib.sh"
archive=$(realpath "${2:-$here/testdata/founding/$commit.tar.zst}")
work=$(mktemp -d)
pids=()
trap 'kill -KILL "${pids[@]}" 2>/dev/null || true; rm -rf "$work"' EXIT
trap 'tail -n 5 "$work"/node-*.log' ERR

build "$here/../.." "$commit" "$work"
mkdir "$work/fixture"
cd "$work/fixture"
PATH=$work/bin:$PATH

operator() { swarmd "$@" --config cluster/node-1/swarmd.yaml; }
order() { operator "$@" --admin-key cluster/admin.key; }

# await_rest waits until nothing moves and every node has the newest directory, and saves the status.
await_rest() {
  local end=$((SECONDS + 120))
  local rests='(.moves | length) == 0 and ([.directory_version, .nodes[].directory_version] | unique | length) == 1'
  until operator status --json >status.json && jq -e "$rests" status.json >/dev/null; do
    [ "$SECONDS" -lt "$end" ] || return
    sleep 1
  done
}

swarmd init --cluster fixture --nodes 5 --base-port "${BASE_PORT:-27700}" --out cluster
for n in 1 2 3 4 5; do
  swarmd run --config "cluster/node-$n/swarmd.yaml" 2>"$work/node-$n.log" &
  pids[n]=$!
done
for n in 1 2 3 4 5; do await_ready "${pids[n]}" "cluster/node-$n/swarmd.yaml"; done
await_rest

# The log also gets orders, the moves that follow from one, and a roster.
order limit set file-days=20
order invite create --label friend >/dev/null
order node drain node-5
await_rest

# A node that is stopped may take a snapshot.
kill -KILL "${pids[@]}"
wait || true
pack "$archive"
