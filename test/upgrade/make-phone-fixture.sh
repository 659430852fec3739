#!/usr/bin/env bash
# Records the storage of a browser that has run the web app of one commit, with its one-node cluster and a contact.
#
#   test/upgrade/make-phone-fixture.sh COMMIT      writes testdata/phone/COMMIT.tar.zst, for a release
#   test/upgrade/make-phone-fixture.sh . ARCHIVE   records the working tree
#
# Needs git, Go, zstd and Chromium, and the ports 9700 to 9704 on 127.0.0.1. TestRecordPhoneFixture in test/browser
# operates the app.
set -Eeuo pipefail
commit=${1:?usage: make-phone-fixture.sh COMMIT [ARCHIVE]}
here=$(cd "$(dirname "$0")" && pwd)
# shellcheck source=test/upgrade/fixture-lib.sh
. "$here/fixture-lib.sh"
archive=$(realpath "${2:-$here/testdata/phone/$commit.tar.zst}")
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

build "$here/../.." "$commit" "$work"
(cd "$work/src" && ../bin/swarmd web build --no-compress --out ../web)
mkdir "$work/fixture"
STARLING_LONG=1 go test -C "$here/../browser" -count=1 -run '^TestRecordPhoneFixture$' . -record "$work" -release "$commit"
cd "$work/fixture"
test -d phone # the test skips without Chromium
pack "$archive"
