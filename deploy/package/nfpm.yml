# What the Debian package holds: see build. $STAGE has what is made for it: programs, manual pages and completions.
name: doproxy
arch: ${ARCH}
version: ${VERSION}
version_schema: none
section: net
priority: optional
maintainer: The doproxy maintainers <maintainers@doproxy.invalid>
homepage: https://github.com/doproxy/doproxy
description: |-
  highly available controller for HAProxy load balancers on DigitalOcean
  doproxy scales pools of droplets behind your own load balancers. Each of them
  runs HAProxy and an agent, and the agents replicate the desired state.
  .
  To make this machine a load balancer, run "doproxy setup".
# curl is for doproxy-node-setup.
depends: [haproxy, systemd, curl]

contents:
  - {src: "${STAGE}/${ARCH}/usr/bin/doproxy", dst: /usr/bin/doproxy, file_info: {mode: 0755}}
  - {src: "${STAGE}/amd64/usr/bin/doproxy", dst: /usr/lib/doproxy/doproxy-linux-amd64, file_info: {mode: 0644}} # not on amd64
  - {src: deploy/doproxy-node-setup, dst: /usr/sbin/doproxy-node-setup, file_info: {mode: 0755}}
  - {src: deploy/doproxy.service, dst: /usr/lib/systemd/system/doproxy.service, file_info: {mode: 0644}}
  - {src: deploy/doproxy-check.socket, dst: /usr/lib/systemd/system/doproxy-check.socket, file_info: {mode: 0644}}
  - {src: deploy/doproxy-check@.service, dst: /usr/lib/systemd/system/doproxy-check@.service, file_info: {mode: 0644}}
  - {src: deploy/package/doproxy-upgrade.service, dst: /usr/lib/systemd/system/doproxy-upgrade.service, file_info: {mode: 0644}}
  - {src: deploy/package/sysusers.conf, dst: /usr/lib/sysusers.d/doproxy.conf, file_info: {mode: 0644}}
  - {src: deploy/needrestart.conf, dst: /etc/needrestart/conf.d/doproxy.conf, type: config, file_info: {mode: 0644}}
  - {dst: /etc/doproxy, type: dir, file_info: {mode: 0755}}
  - {src: "${STAGE}/bash", dst: /usr/share/bash-completion/completions/doproxy, file_info: {mode: 0644}}
  - {src: "${STAGE}/zsh", dst: /usr/share/zsh/vendor-completions/_doproxy, file_info: {mode: 0644}}
  - {src: "${STAGE}/fish", dst: /usr/share/fish/vendor_completions.d/doproxy.fish, file_info: {mode: 0644}}
  - {src: "${STAGE}/man/*.gz", dst: /usr/share/man/man1/, file_info: {mode: 0644}}
  - {src: "${STAGE}/copyright", dst: /usr/share/doc/doproxy/copyright, file_info: {mode: 0644}}
  - {src: "${STAGE}/changelog.gz", dst: /usr/share/doc/doproxy/changelog.gz, file_info: {mode: 0644}}
  - {src: deploy/alerts.yml, dst: /usr/share/doproxy/alerts.yml, file_info: {mode: 0644}}
  - {src: deploy/dashboard.json, dst: /usr/share/doproxy/dashboard.json, file_info: {mode: 0644}}
  - {src: "internal/config/schema/*.json", dst: /usr/share/doproxy/schema/, file_info: {mode: 0644}}
  - {src: "proto/doproxy/v1/*.proto", dst: /usr/share/doproxy/proto/doproxy/v1/, file_info: {mode: 0644}}
  - {src: "proto/google/api/*.proto", dst: /usr/share/doproxy/proto/google/api/, file_info: {mode: 0644}}
  - {src: "docs/*.md", dst: /usr/share/doproxy/docs/, file_info: {mode: 0644}}
  - {src: deploy/doproxy.yml, dst: /usr/share/doc/doproxy/examples/doproxy.yml, file_info: {mode: 0644}}

scripts:
  preinstall: deploy/package/preinst
  postinstall: deploy/package/postinst
  preremove: deploy/package/prerm
  postremove: ${STAGE}/postrm
