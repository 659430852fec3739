# nfpm configuration. deploy/package.sh runs it among the files of an archive.
name: sessionctl
arch: ${ARCH}
version: ${VERSION}
section: net
maintainer: The Starling maintainers
license: AGPL-3.0-or-later
description: Client of the Starling private messenger
recommends: [ca-certificates, xdg-utils]
rpm:
  buildhost: starling # the default, the machine's name, is not reproducible
contents:
  - {src: sessionctl, dst: /usr/bin/sessionctl}
  - {src: starling.desktop, dst: /usr/share/applications/starling.desktop}
  - {src: starling.svg, dst: /usr/share/icons/hicolor/scalable/apps/starling.svg}
  - {src: man/sessionctl*, dst: /usr/share/man/man1/}
  - {src: completions/sessionctl.bash, dst: /usr/share/bash-completion/completions/sessionctl}
  - {src: completions/sessionctl.fish, dst: /usr/share/fish/vendor_completions.d/sessionctl.fish}
  - {src: completions/sessionctl.zsh, dst: /usr/share/zsh/vendor-completions/_sessionctl, packager: deb}
  - {src: completions/sessionctl.zsh, dst: /usr/share/zsh/site-functions/_sessionctl, packager: rpm}
  - {src: LICENSE, dst: /usr/share/doc/sessionctl/copyright}
  - {src: licenses.txt, dst: /usr/share/doc/sessionctl/licenses.txt}
  - {src: "*.md", dst: /usr/share/doc/sessionctl/}
  - {src: docs, dst: /usr/share/doc/sessionctl/docs, type: tree}
