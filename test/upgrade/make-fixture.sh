#!/usr/bin/env bash
# Records a cluster and its users as the binaries of one commit leave them on disk.
#
#   test/upgrade/make-fixture.sh COMMIT      writes testdata/COMMIT.tar.zst, for a release
#   test/upgrade/make-fixture.sh . ARCHIVE   records the working tree
#
# Needs git, Go, jq and zstd, and the ports from BASE_PORT (default 27700) on 127.0.0.1. fixture_test.go
# expects the people, groups and texts below.
set -Eeuo pipefail
commit=${1:?usage: make-fixture.sh COMMIT [ARCHIVE]}
here=$(cd "$(dirname "$0")" && pwd)
# shellcheck source=test/upgrade/fixture-lib.sh
. "$here/fixture-lib.sh"
archive=$(realpath "${2:-$here/testdata/$commit.tar.zst}")
work=$(mktemp -d)
declare -A pid
trap 'kill -KILL "${pid[@]}" 2>/dev/null || true; rm -rf "$work"' EXIT
trap 'tail -n 5 "$work"/node-*.log' ERR

mkdir "$work/src" "$work/fixture"
copy_source "$here/../.." "$commit" "$work/src"
(
  cd "$work/src"
  go build -trimpath -o ../bin/ ./cmd/...
  # A node takes its first snapshot after an hour. The first phase runs a build that does so after 5 s.
  sed -i.bak 's/SnapshotAge, time.Hour/SnapshotAge, 5*time.Second/' cluster/internal/consensus/consensus.go
  go build -trimpath -o ../bin/swarmd-snapshots ./cmd/swarmd
)
cd "$work/fixture"
PATH=$work/bin:$PATH
export SESSIONCTL_HOME=$PWD/home SESSIONCTL_CLUSTER=$PWD/cluster/cluster.json

# offline runs a command that queues a message and exits 3 or 6, as no node answers.
offline() { sessionctl --yes --timeout 2s -p "$@" || [[ $? == [36] ]]; }
has() { sessionctl "$1" --help 2>/dev/null | grep -q "^  $2 "; }
start() {
  "$1" run --config "cluster/node-$2/swarmd.yaml" 2>>"$work/node-$2.log" &
  pid[$2]=$!
}
stop() {
  local signal=$1 n
  shift
  for n; do kill "-$signal" "${pid[$n]}"; done
  for n; do
    wait "${pid[$n]}" || true
    unset "pid[$n]"
  done
}
ready() {
  local n
  for n; do await_ready "${pid[$n]}" "cluster/node-$n/swarmd.yaml"; done
}
sync_all() { for who; do as "$who" sync pull; done; }

swarmd init --cluster fixture --nodes 5 --swarms 2 --base-port "${BASE_PORT:-27700}" --out cluster
for n in 1 2 3 4 5; do start swarmd-snapshots $n; done
ready 1 2 3 4 5

# Phase 1 ends up in snapshots.
declare -A id
for who in alice bob carol dave; do
  id[$who]=$(create_account $who)
done
for who in bob carol dave; do
  as alice contact add "${id[$who]}" --nick $who
  as $who contact add "${id[alice]}" --nick alice
done
as dave conv expire alice 7d
link_device alice laptop
as alice send bob "first"
as bob edit "$(as bob --json send alice "tpyo" | jq -r .id)" "typo"
as alice react last:bob "👍"
as alice group create team bob
as alice group create crew bob --own-keys
as alice group create chess --public
as alice group link chess --uses 5 | grep -o 'starling:group/[^ ]*' >chess.link
as alice group link team --uses 5 | grep -o 'starling:group/[^ ]*' >team.link
as carol group join "$(cat chess.link)"
sync_all bob alice bob carol laptop
as bob send team "in the team"
as bob send crew "in the crew"
as carol send chess "in chess"

# Node 2 loses its data, and returns under a new incarnation.
stop TERM 2
rm -r cluster/node-2/data
echo "incarnation: 1" >>cluster/node-2/swarmd.yaml
start swarmd-snapshots 2
ready 2
sleep 12
stop TERM 1 2 3 4 5

# Phase 2 stays in the logs. Node 4 misses its second half, and nodes 1 and 2 are killed.
for n in 1 2 3 4 5; do start swarmd $n; done
ready 1 2 3 4 5
if has attachment get; then
  seq 2000 >numbers.txt
  as alice send bob "a file" -f numbers.txt
fi
sync_all alice laptop bob carol dave
stop TERM 4
link_device bob tablet
as alice send bob "waiting"
as alice send team "waiting in the team"
as alice group add team dave
as alice group add crew carol
as dave send "${id[carol]}" "from a stranger"
stop KILL 1 2
stop TERM 3 5

offline alice send bob "queued"
offline alice send team "queued in the team"

mkdir expected
for who in alice laptop bob tablet carol dave; do
  sessionctl --json --timeout 1s -p $who log -n 1000 >expected/$who.jsonl 2>/dev/null
done
if has password set; then
  echo "correct horse" >password
  as dave profile export dave.age --passphrase-file password
  as carol password set --new-file password
fi
pack "$archive"
