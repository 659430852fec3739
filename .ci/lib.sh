# shellcheck shell=bash
# Functions shared by .ci/run and .ci/long, which source this file from the root of the repository.

# Compilers and tests are short of processors, not of memory.
export GOGC=300 GOMEMLIMIT=2GiB
out=$(mktemp -d)
passed=0
failed=0

# finish prints the counts as the last line, however the script ends.
finish() {
  local status=$?
  rm -rf "$out"
  if [ "$status" -ne 0 ] && [ "$failed" -eq 0 ]; then failed=1; fi
  printf '%d passed, %d failed\n' "$passed" "$failed"
  exit $((failed > 0))
}
trap finish EXIT
trap 'exit 1' INT TERM

step() { printf '\n== %s (%ss)\n' "$1" "$SECONDS"; }

die() {
  printf 'FAILED: %s\n' "$1"
  exit 1
}

# need COMMAND PACKAGE...: installs the Debian packages if the command is missing.
need() {
  local cmd=$1 sudo=()
  shift
  if command -v "$cmd" >/dev/null; then return; fi
  [ "$(id -u)" -eq 0 ] || sudo=(sudo -n)
  "${sudo[@]}" apt-get update -q >/dev/null && "${sudo[@]}" apt-get install -y -q "$@" >/dev/null && return
  printf '%s is missing, and apt-get could not install %s\n' "$cmd" "$*"
  return 1
}

# tests NAME ARGUMENT...: runs go test once, prints each package as it ends and then the output of the tests
# that failed, and adds the top-level tests to the counts.
tests() {
  local events=$out/$1.json status=0
  shift
  [ -x "$out/gotestsum" ] || GOBIN=$out go install gotest.tools/gotestsum@v1.13.0 || return
  "$out/gotestsum" --format standard-quiet --hide-summary skipped --jsonfile "$events" -- -count=1 "$@" ||
    status=$?
  passed=$((passed + $(grep -cE '"Action":"pass".*"Test":"[^"/]+"' "$events" || true)))
  failed=$((failed + $(grep -cE '"Action":"fail".*"Test":"[^"/]+"' "$events" || true)))
  return "$status"
}

# list_skipped NAME: prints the tests that the run NAME of "tests" skipped, with the reason that each gave.
list_skipped() {
  awk -F'"' '
    function field(name, i) { for (i = 2; i < NF; i++) if ($i == name && $(i + 1) == ":") return $(i + 2) }
    { test = field("Package") " " field("Test") }
    field("Action") == "output" && !/testscript\.go:/ && match($0, /\.go:[0-9]+: /) {
      reason[test] = substr($0, RSTART + RLENGTH)
      sub(/\\n".*/, "", reason[test])
    }
    field("Action") == "skip" && field("Test") != "" { print reason[test] ": " field("Test") }
  ' "$out/$1.json" | sort
}

# race_tests NAME ARGUMENT...: like tests, under the race detector, which needs a C compiler.
race_tests() {
  need "$(go env CC)" gcc libc6-dev && CGO_ENABLED=1 tests "$1" -race -vet=off "${@:2}"
}

# proto_sum prints one checksum of the .proto files, the pinned generators and their output.
proto_sum() { find proto -type f | LC_ALL=C sort | xargs sha256sum | sha256sum | cut -d' ' -f1; }

# check_generated fails if running the generators changes anything.
check_generated() {
  local before
  before=$(proto_sum)
  go generate ./proto || return
  [ "$(proto_sum)" = "$before" ] && return
  echo "the generated code was out of date: commit the output of go generate ./proto"
  return 1
}
