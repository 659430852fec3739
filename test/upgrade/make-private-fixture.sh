#!/usr/bin/env bash
# Records a one-node cluster that requires invitations, its backup and its users, as the binaries of one commit leave
# them on disk.
#
#   test/upgrade/make-private-fixture.sh COMMIT      writes testdata/private/COMMIT.tar.zst, for a release
#   test/upgrade/make-private-fixture.sh . ARCHIVE   records the working tree
#
# Needs git, Go, jq and zstd, and the ports 7700 to 7704 on 127.0.0.1, which a node that the test restores has too.
# private_test.go expects the people and texts below.
set -Eeuo pipefail
commit=${1:?usage: make-private-fixture.sh COMMIT [ARCHIVE]}
here=$(cd "$(dirname "$0")" && pwd)
# shellcheck source=test/upgrade/fixture-lib.sh
. "$here/fixture-lib.sh"
archive=$(realpath "${2:-$here/testdata/private/$commit.tar.zst}")
work=$(mktemp -d)
node=
trap 'kill -KILL $node 2>/dev/null || true; rm -rf "$work"' EXIT
trap 'tail -n 5 "$work/node.log"' ERR

mkdir "$work/src" "$work/fixture"
copy_source "$here/../.." "$commit" "$work/src"
cd "$work/src"
if [ -f client/webpush.go ]; then cp -r "$here/internal/subscribe" cmd/; fi
go build -trimpath -o ../bin/ ./cmd/...
cd "$work/fixture"
PATH=$work/bin:$PATH
export SESSIONCTL_HOME=$PWD/home

operator() { swarmd "$@" --config cluster/node-1/swarmd.yaml; }
invitation() { operator invite create --label "$1" --json | jq -r .link; }

swarmd create --cluster fixture --name first --host 127.0.0.1 --out cluster/node-1 >"$work/node.log" 2>&1 &
node=$!
await_ready "$node" cluster/node-1/swarmd.yaml
if [ -x ../bin/subscribe ]; then operator web enable --no-app --host localhost --port 7704; fi

if [ -f ../src/cmd/swarmd/admin.go ]; then # the directory and the restore then verify only with their charters
  operator admin add second --out ../second.key
  operator admin revoke founder --admin-key ../second.key
  mv ../second.key cluster/node-1/admin.key
fi

declare -A id
for who in alice bob carol; do id[$who]=$(create_account $who --invite "$(invitation $who)"); done
invitation dave >dave.link
operator user revoke carol --reason "left the club"
as alice contact add "${id[bob]}" --nick bob
as bob contact add "${id[alice]}" --nick alice
as bob name claim bobby
for name in offered declined; do
  as bob name claim $name --hidden
  as bob name transfer $name alice
done
as alice sync pull
as alice name release declined
as alice --json name list | jq -r '[.names[].name] | join(" ")' >alice.names
SESSIONCTL_CLUSTER=$PWD/cluster/node-1/cluster.json link_device alice lost
lost=$(jq -r .device_id ../lost.json)
as alice device revoke "$lost" --lost --words-file alice.words
as alice group create team bob
as bob sync pull
as bob group create choir
as bob group link choir | grep -o 'starling:group/[^ ]*' >choir.link
SESSIONCTL_CLUSTER=$PWD/cluster/node-1/cluster.json link_device alice asking
as bob send alice "waiting"
as bob send team "waiting in the team"

if [ -x ../bin/subscribe ]; then subscribe home/profiles/bob >bob.endpoint; fi
as asking group join "$(cat choir.link)"
as asking sync push
operator backup save club.backup
kill "$node"
wait "$node"
pack "$archive"
