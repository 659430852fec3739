#!/usr/bin/env bash
# Records a one-node cluster with a history backup, as the binaries of one commit leave it on disk.
#
#   test/upgrade/make-backup-fixture.sh COMMIT      writes testdata/backup/COMMIT.tar.zst, for a release
#   test/upgrade/make-backup-fixture.sh . ARCHIVE   records the working tree
#
# Needs git, Go, jq and zstd, and the ports 7700 to 7703 on 127.0.0.1. history_backup_test.go expects the people and texts
# below.
set -Eeuo pipefail
commit=${1:?usage: make-backup-fixture.sh COMMIT [ARCHIVE]}
here=$(cd "$(dirname "$0")" && pwd)
# shellcheck source=test/upgrade/fixture-lib.sh
. "$here/fixture-lib.sh"
archive=$(realpath "${2:-$here/testdata/backup/$commit.tar.zst}")
work=$(mktemp -d)
node=
trap 'kill -KILL $node 2>/dev/null || true; rm -rf "$work"' EXIT
trap 'tail -n 5 "$work/node.log"' ERR

build "$here/../.." "$commit" "$work"
mkdir "$work/fixture"
cd "$work/fixture"
PATH=$work/bin:$PATH
export SESSIONCTL_HOME=$PWD/home SESSIONCTL_CLUSTER=$PWD/cluster/node-1/cluster.json

swarmd create --cluster fixture --name first --host 127.0.0.1 --open --out cluster/node-1 >"$work/node.log" 2>&1 &
node=$!
await_ready "$node" cluster/node-1/swarmd.yaml

# send PROFILE ARGUMENT... prints the ID of a new message.
send() { as "$1" --json send "${@:2}" | jq -r .id; }

mkdir files expected
seq 20000 >files/numbers.txt # more than fits into an envelope
seq 100 | tac >files/countdown.txt
echo "eggs, flour" >files/shopping.txt

alice=$(create_account alice)
bob=$(create_account bob)
as alice contact add "$bob" --nick bob
as bob contact add "$alice" --nick alice
first=$(send alice bob "first")
typo=$(send bob alice "tpyo")
regret=$(send alice bob "a regret")
as alice send bob "my file" -f files/numbers.txt
as alice send "$alice" "a note"
as alice group create team bob
as bob sync pull
as bob send team "in the team" -f files/countdown.txt
as alice sync pull
as alice attachment save-all team --out "$work/saved" # the backup omits files that were not downloaded
as alice backup on

# These go into a second part of the backup, and change messages of the first.
as bob edit "$typo" "typo"
as bob react "$first" "👍"
as bob send alice "a reply" --reply "$first"
as alice delete "$regret" --for-everyone
as alice send "$alice" "a later note" -f files/shopping.txt
as alice sync pull
as alice backup now
as alice --json log -n 1000 >expected/alice.jsonl

# Release 0.6 is the first that keeps a copy of the backup's record. Release 0.4 knows neither, and deletes the record
# when it recovers an account. That leaves Carol with only the copy, and with a device that cannot write the backup.
if [ "$commit" = c427ae0 ]; then
  build "$here/../.." a7eee73 "$work/0.4"
  carol=$(create_account carol)
  as carol send "$carol" "a note"
  as carol backup on
  as carol --json log -n 1000 >expected/carol.jsonl
  rm -r home/profiles/carol
  PATH=$work/0.4/bin:$PATH as carol restore --no-wait --words-file carol.words
  # Nothing reports that the device has cleaned the mailbox.
  timeout -s INT 10 "$work/0.4/bin/sessionctl" -p carol listen || [ $? = 124 ]
fi

kill "$node"
wait "$node"
pack "$archive"
