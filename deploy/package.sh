#!/usr/bin/env bash
# Builds the release: deb and rpm packages for Linux, an archive for each platform, the web app, and
# SHA256SUMS.
#
#   deploy/package.sh [OS/ARCH]...    without arguments: all platforms
#
#   VERSION   such as 1.2.0 (default: the commit's tag, or the next release with the commit's date and hash)
#   OUT       directory for the files (default bin/release)
#
# The same commit, VERSION and Go release give the same bytes. Needs git, GNU tar, gzip, and zip for Windows.
set -euo pipefail

die() {
  echo "package.sh: $1" >&2
  exit 2
}

all=(linux/amd64 linux/arm64 linux/arm darwin/amd64 darwin/arm64 windows/amd64)
[ $# -gt 0 ] || set -- "${all[@]}"
for target; do
  [[ " ${all[*]} " == *" $target "* ]] || die "unknown platform \"$target\": want any of ${all[*]}"
  [[ $target != windows/* ]] || command -v zip >/dev/null || die "zip is missing: install it"
done

root=$(cd "$(dirname "$0")/.." && pwd)
out=$(realpath -m "${OUT:-$root/bin/release}")
cd "$root"

umask 022
export TZ=UTC LC_ALL=C CGO_ENABLED=0 GOAMD64=v1 GOARM=7 GOARM64=v8.0
SOURCE_DATE_EPOCH=${SOURCE_DATE_EPOCH:-$(git log -1 --format=%ct)}
next=$(sed -n 's/^var Number = "\([0-9.]*\).*/\1/p' internal/version/version.go)
VERSION=${VERSION:-$(git describe --tags --exact-match 2>/dev/null ||
  git log -1 --abbrev=12 --date=format-local:%Y%m%d%H%M%S --format="$next-%cd.g%h")}
VERSION=${VERSION#v}
[[ $VERSION =~ ^[0-9]+\.[0-9]+\.[0-9]+(-[0-9A-Za-z.]+)?$ ]] ||
  die "version \"$VERSION\": want one like 1.2.0 or 1.2.0-rc.1"
export SOURCE_DATE_EPOCH VERSION

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
mkdir -p "$out" "$work/release"

desktop=cmd/internal/app/desktop
release="-s -w -X $(go list -m)/internal/version.Number=$VERSION"

# add_launcher OS/ARCH DIR: adds what starts the graphical client without a terminal.
add_launcher() {
  case $1 in
    linux/*) cp "$desktop/starling.desktop" "$desktop/starling.svg" "$2" ;;
    windows/*)
      GOOS=windows GOARCH=${1#*/} go build -trimpath -o "$2/Starling.exe" \
        -ldflags "$release -H=windowsgui -X main.launcherBuild=yes" ./cmd/sessionctl
      GOBIN=$work/tools go install github.com/tc-hib/go-winres@v0.3.3
      cp deploy/packages/windows.json cmd/internal/app/web/app/icon.png "$work/tools"
      "$work/tools/go-winres" patch --in "$work/tools/windows.json" --no-backup \
        --product-version "$VERSION" --file-version "$VERSION" "$2/Starling.exe"
      ;;
    darwin/*)
      local contents=$2/Starling.app/Contents
      mkdir -p "$contents/MacOS" "$contents/Resources"
      cp "$desktop/Info.plist" "$contents"
      cp "$desktop/starling.icns" "$contents/Resources"
      mv "$2/sessionctl" "$contents/MacOS"
      ln -s Starling.app/Contents/MacOS/sessionctl "$2/sessionctl"
      # shellcheck disable=SC2016 # the script expands it
      printf '#!/bin/sh\nexec "$(dirname "$0")/sessionctl" desktop\n' >"$contents/MacOS/Starling"
      chmod +x "$contents/MacOS/Starling"
      ;;
  esac
}

# build OS/ARCH DIR
build() {
  GOOS=${1%/*} GOARCH=${1#*/} go build -trimpath -o "$2/" -ldflags "$release" ./cmd/swarmd ./cmd/sessionctl
}

# The files that all platforms share. The programs write their own man pages and completions.
build "$(go env GOHOSTOS)/$(go env GOHOSTARCH)" "$work/tools"
GOBIN=$work/tools go install github.com/goreleaser/nfpm/v2/cmd/nfpm@v2.49.1
go build -o "$work/tools/" ./deploy/licenses
mkdir -p "$work/shared/completions"
cp -r LICENSE README.md SECURITY.md CHANGELOG.md ARCHITECTURE.md CONTRIBUTING.md docs "$work/shared"
for program in swarmd sessionctl; do
  "$work/tools/$program" man "$work/shared/man" 2>/dev/null
  for shell in bash zsh fish; do
    "$work/tools/$program" completion $shell >"$work/shared/completions/$program.$shell"
  done
done
gzip -9n "$work"/shared/man/*

# The web app is the same for all platforms. Linux gets a copy beside swarmd.
"$work/tools/swarmd" web build --out "$work/web" >&2
find "$work/web" -exec touch -d "@$SOURCE_DATE_EPOCH" {} +
cp "$work/web/SHA256SUMS" "$work/release/starling-web_$VERSION.sha256"
tar -C "$work" --format=ustar --sort=name --owner=0 --group=0 --numeric-owner -c web |
  gzip -n >"$work/release/starling-web_$VERSION.tar.gz"

for target; do
  echo "$target" >&2
  name=starling_${VERSION}_${target/\//_}
  cp -r "$work/shared" "$work/$name"
  build "$target" "$work/$name"
  add_launcher "$target" "$work/$name"
  GOOS=${target%/*} GOARCH=${target#*/} "$work/tools/licenses" ./cmd/swarmd ./cmd/sessionctl >"$work/$name/licenses.txt"
  if [[ $target == linux/* ]]; then
    cp -r deploy/systemd/* deploy/prometheus/alerts.yml deploy/grafana/dashboard.json \
      "$work/web" "$work/$name"
  fi
  chmod -R u=rwX,go=rX "$work/$name"
  find "$work/$name" -exec touch -h -d "@$SOURCE_DATE_EPOCH" {} +
  if [[ $target == windows/* ]]; then
    (cd "$work" && find "$name" | sort | zip -qX -@ "release/$name.zip")
  else
    tar -C "$work" --format=ustar --sort=name --owner=0 --group=0 --numeric-owner -c "$name" |
      gzip -n >"$work/release/$name.tar.gz"
  fi
  [[ $target == linux/* ]] || continue
  arch=${target#*/}
  [ "$arch" != arm ] || arch=arm7
  cp deploy/packages/* "$work/$name"
  for program in swarmd sessionctl; do
    for format in deb rpm; do
      (cd "$work/$name" && ARCH=$arch ../tools/nfpm package -f $program.yml -p $format -t ../release >/dev/null)
    done
  done
done

# The packages of a release candidate have "~" in their versions. GitHub would rename such a file, which SHA256SUMS then lacks.
for file in "$work"/release/*~*; do
  name=${file##*/}
  [ ! -e "$file" ] || mv "$file" "$work/release/${name//\~/.}"
done

(cd "$work/release" && sha256sum -- *) >"$work/SHA256SUMS"
mv "$work"/release/* "$work/SHA256SUMS" "$out"
cat "$out/SHA256SUMS"
