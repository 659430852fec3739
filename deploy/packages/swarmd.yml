# nfpm configuration. deploy/package.sh runs it among the files of an archive.
name: swarmd
arch: ${ARCH}
version: ${VERSION}
section: net
maintainer: The Starling maintainers
license: AGPL-3.0-or-later
description: Server of the Starling private messenger
recommends: [ca-certificates]
rpm:
  buildhost: starling # the default, the machine's name, is not reproducible
contents:
  - {src: swarmd, dst: /usr/bin/swarmd}
  - {src: man/swarmd*, dst: /usr/share/man/man8/}
  - {src: completions/swarmd.bash, dst: /usr/share/bash-completion/completions/swarmd}
  - {src: completions/swarmd.fish, dst: /usr/share/fish/vendor_completions.d/swarmd.fish}
  - {src: completions/swarmd.zsh, dst: /usr/share/zsh/vendor-completions/_swarmd, packager: deb}
  - {src: completions/swarmd.zsh, dst: /usr/share/zsh/site-functions/_swarmd, packager: rpm}
  - {src: LICENSE, dst: /usr/share/doc/swarmd/copyright}
  - {src: licenses.txt, dst: /usr/share/doc/swarmd/licenses.txt}
  - {src: "*.md", dst: /usr/share/doc/swarmd/}
  - {src: docs, dst: /usr/share/doc/swarmd/docs, type: tree}
  - {src: alerts.yml, dst: /usr/share/swarmd/alerts.yml}
  - {src: dashboard.json, dst: /usr/share/swarmd/dashboard.json}
  - {src: web, dst: /usr/share/swarmd/web, type: tree}
  - {src: swarmd.service, dst: /usr/lib/systemd/system/swarmd.service}
  - {src: swarmd-backup.service, dst: /usr/lib/systemd/system/swarmd-backup.service}
  - {src: swarmd-backup.timer, dst: /usr/lib/systemd/system/swarmd-backup.timer}
scripts:
  postinstall: postinstall.sh
  preremove: preremove.sh
overrides:
  deb:
    depends: [passwd]
  rpm:
    depends: [/usr/sbin/useradd]
