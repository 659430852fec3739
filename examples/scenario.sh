#!/usr/bin/env bash
# A multi-device scenario of your own: a laptop misses a conversation, and catches up. It needs sessionctl and jq.
#
#   examples/scenario.sh deploy/compose/out/cluster.json
set -euo pipefail
export SESSIONCTL_CLUSTER=${1:?usage: scenario.sh CLUSTER-FILE}
SESSIONCTL_HOME=$(mktemp -d)
export SESSIONCTL_HOME
trap 'jobs -p | xargs kill 2>/dev/null || true; rm -rf "$SESSIONCTL_HOME"' EXIT

# on PROFILE ARGUMENT... runs a command on a device. Between its commands a device is off.
on() { sessionctl --json --yes --timeout 2m -p "$@"; }

# link OLD NEW adds the profile NEW to the account of OLD.
link() {
  local log=$SESSIONCTL_HOME/$2.log joining invite=
  touch "$log"
  sessionctl --json -p "$2" device link >/dev/null 2>"$log" & # the invitation goes to standard error
  joining=$!
  until [ -n "$invite" ]; do
    kill -0 "$joining" 2>/dev/null || { cat "$log" >&2 && return 1; }
    sleep 0.1
    invite=$(jq -rR 'fromjson? | select(.kind == "device.invite") | .invite' "$log")
  done
  on "$1" device link "$invite" >/dev/null
  wait "$joining"
}

# differences A B prints the parts in which two results of "sync pull" differ.
differences() {
  jq -rn --argjson a "$1" --argjson b "$2" '[$a.digests | keys[] | select($a.digests[.] != $b.digests[.])] | join(" ")'
}

# agree A B syncs two devices until their digests are equal. One round may not be enough: a device can answer a change.
agree() {
  local a b
  for _ in $(seq 30); do
    a=$(on "$1" sync pull)
    b=$(on "$2" sync pull)
    [ "$(jq -r .digest <<<"$a")" != "$(jq -r .digest <<<"$b")" ] || return 0
    sleep 1
  done
  echo "$1 and $2 differ in: $(differences "$a" "$b")" >&2
  return 1
}

alice=$(on phone init --name Alice | jq -r .account_id)
bob=$(on bob init --name Bob | jq -r .account_id)
on phone contact add "$bob" --nick bob >/dev/null
link phone laptop
agree phone laptop
laptop=$(on laptop sync pull)

on bob send "$alice" "lunch?" >/dev/null
on phone receive >/dev/null
on phone react last:bob 👍 >/dev/null
echo "while the laptop is off, they differ in: $(differences "$(on phone sync pull)" "$laptop")"

agree phone laptop
echo "phone and laptop agree"
