# shellcheck shell=bash
# Functions of the scripts that record fixtures. They run in the fixture's directory, and keep other files in its parent.

# copy_source CHECKOUT COMMIT DIR copies the files of a commit, or of the working tree if COMMIT is ".".
copy_source() {
  if [ "$2" = . ]; then
    git -C "$1" ls-files -z --cached --others --exclude-standard | tar -c -C "$1" --null --ignore-failed-read -T -
  else
    git -C "$1" archive "$2"
  fi | tar -x -C "$3"
}

as() { sessionctl --yes --timeout 60s -p "$@"; }

# await_ready PID CONFIG waits for a node. It fails once the process has exited, or after two minutes.
await_ready() {
  local end=$((SECONDS + 120))
  until swarmd health --ready --config "$2" >/dev/null 2>&1; do
    kill -0 "$1" && [ "$SECONDS" -lt "$end" ] || return
    sleep 0.5
  done
}

# create_account PROFILE [FLAG...] prints the ID of a new account, and saves its phrase as PROFILE.words.
create_account() {
  as "$1" --json init --name "$@" >../init.json || return
  jq -r '.. | strings | select(test("^([a-z]+ ){23}[a-z]+$"))' ../init.json >"$1.words"
  jq -r .account_id ../init.json
}

# link_device OLD NEW adds the profile NEW to the account of OLD.
link_device() {
  as "$2" --json restore --words-file "$1.words" >"../$2.json" &
  local restoring=$! code=
  until [ -n "$code" ]; do
    sleep 0.5
    kill -0 "$restoring"
    code=$(as "$1" --json device list | jq -r '.pending[0].code // empty')
  done
  as "$1" device approve "$code"
  wait "$restoring"
}

# pack ARCHIVE saves the fixture with its date.
pack() {
  date -u +%FT%TZ >./date
  find . \( -type s -o -name lock \) -delete
  tar -c . | zstd -19 --long=27 -q -f -o "$1"
  ls -l "$1"
}

# build CHECKOUT COMMIT DIR copies the files of a commit to DIR/src, and builds its programs into DIR/bin.
build() {
  mkdir -p "$3/src"
  copy_source "$1" "$2" "$3/src"
  go -C "$3/src" build -trimpath -o ../bin/ ./cmd/swarmd ./cmd/sessionctl
}
