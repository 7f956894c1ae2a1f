# The packages for Debian and Red Hat; see the script build beside this file.
name: stead
arch: ${ARCH}
platform: linux
version: ${VERSION}
release: "1"
section: net
priority: optional
maintainer: Stead <stead@users.noreply.github.com>
description: |
  Sharding layer for stateful HTTP services
  Each request has a key, and a proxy forwards it to the node that holds the
  state of that key. Stead replicates the state, and moves it when nodes join,
  leave or fail.
homepage: https://github.com/stead-io/stead
license: Apache-2.0

# For stead sidecar --sandbox.
recommends: [bubblewrap]

# The installation runs useradd and groupadd, and the proxy's unit /bin/kill.
overrides:
  deb:
    depends: [passwd, procps]
  rpm:
    depends: [shadow-utils, util-linux]

contents:
  - { src: "${STEAD_FOLDER}/stead", dst: /usr/bin/stead, expand: true }
  - { src: "${STEAD_FOLDER}/systemd/*.service", dst: /usr/lib/systemd/system/, expand: true }
  # Additions to the units, for some proxies and sidecars.
  - { src: "${STEAD_FOLDER}/systemd/archive.conf", dst: /usr/share/stead/archive.conf, expand: true }
  - { src: "${STEAD_FOLDER}/systemd/service.conf", dst: /usr/share/stead/service.conf, expand: true }
  - { src: "${STEAD_FOLDER}/systemd/ports.nft", dst: /usr/share/stead/ports.nft, expand: true }
  - { src: "${STEAD_FOLDER}/systemd/stead-proxy.service.d", dst: /usr/share/stead/stead-proxy.service.d, type: tree, expand: true }
  - { src: "${STEAD_FOLDER}/systemd/stead-sidecar@.service.d", dst: /usr/share/stead/stead-sidecar@.service.d, type: tree, expand: true }
  - { src: "${STEAD_FOLDER}/man/*.1.gz", dst: /usr/share/man/man1/, expand: true }
  - { src: "${STEAD_FOLDER}/completions/stead.bash", dst: /usr/share/bash-completion/completions/stead, expand: true }
  - { src: "${STEAD_FOLDER}/completions/_stead", dst: /usr/share/zsh/vendor-completions/_stead, expand: true, packager: deb }
  - { src: "${STEAD_FOLDER}/completions/_stead", dst: /usr/share/zsh/site-functions/_stead, expand: true, packager: rpm }
  - { src: "${STEAD_FOLDER}/completions/stead.fish", dst: /usr/share/fish/vendor_completions.d/stead.fish, expand: true }
  - { src: .ci/release/sysusers.conf, dst: /usr/lib/sysusers.d/stead.conf }
  - { src: LICENSE, dst: /usr/share/doc/stead/copyright }
  - { src: CHANGELOG.md, dst: /usr/share/doc/stead/CHANGELOG.md, packager: rpm }
  - { src: "${STEAD_FOLDER}/changelog*.gz", dst: /usr/share/doc/stead/, expand: true, packager: deb }
  # An upgrade keeps the files that were changed. They may contain secrets, and systemd reads them as root.
  - { src: "${STEAD_FOLDER}/systemd/*.env", dst: /etc/stead/, expand: true, type: config|noreplace, file_info: { mode: 0640 } }
  # For certificates and their keys. Sidecars that run as the user of their service read theirs here, too.
  - { dst: /etc/stead/tls, type: dir }

scripts:
  postinstall: .ci/release/postinstall.sh
  preremove: .ci/release/preremove.sh
  postremove: .ci/release/postremove.sh
