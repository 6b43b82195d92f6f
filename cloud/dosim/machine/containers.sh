# containers.sh SUITE LAYER METADATA_URL PACKAGES: builds the disk layer of machines that run a container. It offers the runtime's
# packages to apt, and has the settings that podman needs inside another container.
mkdir -p "$2/srv/containers" "$2/etc/apt/sources.list.d" "$2/etc/containers" "$2/etc/systemd/system/doproxy-container.service.d"
export LAYER="$2"
mmdebstrap --variant=extract --include="$4" --extract-hook='cp "$1"/var/cache/apt/archives/*.deb "$LAYER/srv/containers"' "$1" /dev/null

cd "$2/srv/containers"
for deb in *.deb; do
	dpkg-deb -f "$deb"
	printf 'Filename: ./%s\nSize: %s\nSHA256: %s\n\n' "$deb" "$(stat -c %s "$deb")" "$(sha256sum "$deb" | cut -d ' ' -f 1)"
done >Packages

cd "$2/etc"
echo 'deb [trusted=yes] file:/srv/containers ./' >apt/sources.list.d/containers.list
printf '[Service]\nEnvironment=METADATA_URL=%s PODMAN_IGNORE_CGROUPSV1_WARNING=1\n' "$3" >systemd/system/doproxy-container.service.d/dosim.conf

# The disk is an overlay already, and a machine has neither kernel keyrings nor cgroup controllers, and cannot raise its limits.
cat >containers/storage.conf <<'END'
[storage]
driver = "vfs"
runroot = "/run/containers/storage"
graphroot = "/var/lib/containers/storage"
END
cat >containers/containers.conf <<'END'
[containers]
keyring = false
cgroups = "disabled"
default_ulimits = ["nofile=4096:4096", "nproc=4096:4096"]
END
