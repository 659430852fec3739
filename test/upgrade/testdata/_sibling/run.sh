#!/usr/bin/env bash
# Usage: run.sh COMMIT EMPTY-DIRECTORY
# Runs the tests beside it, which import the working tree and, below the path "earlier", the given commit.
set -euo pipefail

module=github.com/starling-swarm/starling
here=$(cd "$(dirname "$0")" && pwd)
root=$(git -C "$here" rev-parse --show-toplevel)
git -C "$root" archive "$1" | tar -x -C "$2"
cd "$2"

# Protobuf types, the gRPC codec and SQLite's VFS have global names. Share the first two, and rename the third.
find . -name '*.go' -exec sed -i -E -e "s#\"$module/#&earlier/#" -e 's#/earlier/proto#/proto#' \
  -e 's#/earlier/internal/(transport/)?cellstream#/internal/transport/cellstream#' {} +
sed -i 's/vfsName = "starling"/vfsName = "earlier"/' client/internal/store/pages.go

cp "$root/go.mod" "$root/go.sum" .
go mod edit -module "$module/earlier" -require "$module@v0.0.0" -replace "$module=$root"
mkdir story
cp "$here"/*_test.go story
go test -count=1 -trimpath ./story
