#!/bin/sh
# finish.sh ROOT: mmdebstrap's last step for a base tree. The machines have no network beyond their own, so packages that
# they may install come from a folder, which is apt's only source.
set -eu
export LC_ALL=C DEBIAN_FRONTEND=noninteractive

chroot "$1" apt-get install -y --download-only haproxy nginx unattended-upgrades bash-completion man-db rsyslog >/dev/null
chroot "$1" apt-get install -y --download-only --no-install-recommends etcd-server etcd-client >/dev/null
mkdir -p "$1/srv/apt"
mv "$1"/var/cache/apt/archives/*.deb "$1/srv/apt/"
cat >"$1/usr/local/sbin/index-packages" <<'END'
#!/bin/sh
# Puts the packages that are in /srv/apt on apt's list.
set -e
cd /srv/apt
for deb in *.deb; do
	dpkg-deb -f "$deb"
	printf 'Filename: ./%s\nSize: %s\nSHA256: %s\n\n' "$deb" "$(stat -c %s "$deb")" "$(sha256sum "$deb" | cut -d ' ' -f 1)"
done >Packages.new
mv Packages.new Packages
apt-get update
END
chmod 755 "$1/usr/local/sbin/index-packages"
rm -rf "$1"/etc/apt/sources.list.d/* "$1"/var/lib/apt/lists/* "$1"/var/cache/apt/*.bin
echo 'deb [trusted=yes] file:/srv/apt ./' >"$1/etc/apt/sources.list"
chroot "$1" index-packages >/dev/null

# Many tests install packages: losing a machine's disk in a power cut of this one costs nothing.
echo force-unsafe-io >"$1/etc/dpkg/dpkg.cfg.d/unsafe-io"

# cloud-init reads files in the machine and asks no metadata service. As at DigitalOcean, SSH keys are root's.
cat >"$1/etc/cloud/cloud.cfg.d/99-machine.cfg" <<'END'
datasource_list: [NoCloud]
datasource: {NoCloud: {fs_label: null}}
network: {config: disabled}
apt: {preserve_sources_list: true}
locale: false
disable_root: false
users: []
ssh_genkeytypes: [ed25519]
END

# Each machine makes its own.
rm -f "$1"/etc/ssh/ssh_host_* "$1/etc/hostname" "$1/etc/resolv.conf"
: >"$1/etc/machine-id"

# What a container has no use for, and what would hold apt's lock in the middle of a test.
for unit in apt-daily.timer apt-daily-upgrade.timer dpkg-db-backup.timer e2scrub_all.timer e2scrub_reap.service fstrim.timer \
	systemd-timesyncd.service systemd-networkd-wait-online.service systemd-resolved.service getty.target console-getty.service; do
	ln -sf /dev/null "$1/etc/systemd/system/$unit"
done
