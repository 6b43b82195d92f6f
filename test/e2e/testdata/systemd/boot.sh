#!/bin/bash
# boot.sh DIR SYSTEM GROUP starts systemd as process 1 of its own namespaces, on a copy of the folder
# SYSTEM whose changes are gone afterwards, and runs DIR/probe.sh there. DIR/root is copied over
# the files first. TestUnitsOnSystemd calls it within new namespaces, and removes the control
# group GROUP afterwards. Machines that shared one would remove one another's services from it.
set -eu
dir=$1 root=$1/machine
mount --make-rprivate /
mkdir -p "$dir/layer" "$root"
mount -t tmpfs tmpfs "$dir/layer"
mkdir "$dir/layer/upper" "$dir/layer/work"
mount -t overlay overlay -o "lowerdir=$2,upperdir=$dir/layer/upper,workdir=$dir/layer/work" "$root"
mount -t proc proc "$root/proc"
mount -t sysfs -o ro sysfs "$root/sys"
mkdir "$dir/layer/groups"
mount -t cgroup2 cgroup2 "$dir/layer/groups"
mkdir "$dir/layer/groups/$3"
echo 0 >"$dir/layer/groups/$3/cgroup.procs"
unshare --cgroup mount -t cgroup2 cgroup2 "$root/sys/fs/cgroup"
mount -t tmpfs tmpfs "$root/tmp"
mount -t tmpfs -o mode=755 tmpfs "$root/run"
mount -t tmpfs -o mode=755 tmpfs "$root/dev"
mkdir "$root/run/lock" "$root/dev/pts" "$root/dev/shm" "$root/before" "$root/result"
for device in null zero full random urandom tty; do
	touch "$root/dev/$device"
	mount --bind "/dev/$device" "$root/dev/$device"
done
mount -t devpts -o newinstance,ptmxmode=0666 devpts "$root/dev/pts"
ln -s pts/ptmx "$root/dev/ptmx"
ln -s /proc/self/fd "$root/dev/fd"
mount --bind "$dir/result" "$root/result"

: >"$root/etc/fstab"
if [ ! -e "$root/usr/sbin/haproxy" ]; then # a base tree of package machine has it in a local repository
	printf '#!/bin/sh\nexit 101\n' >"$root/usr/sbin/policy-rc.d" # so that the installation starts nothing
	chmod +x "$root/usr/sbin/policy-rc.d"
	chroot "$root" env -i PATH=/usr/sbin:/usr/bin DEBIAN_FRONTEND=noninteractive apt-get install -qq -y haproxy
fi
cp -r --preserve=mode "$dir/root/." "$root/"
# The state of an agent that ran as root.
install -d -m 700 "$root/var/lib/doproxy" "$root/var/lib/doproxy/raft"
chown -R 0:0 "$root/var/lib/doproxy"
chroot "$root" /usr/local/sbin/doproxy-node-setup --node lb

cd "$root"
pivot_root . before
exec env -i container=test PATH="$PATH" unshare --net --cgroup /bin/bash -c '
	umount -l /before
	mount --make-rshared /
	ip link set lo up
	exec /lib/systemd/systemd --system --unit=probe.target --log-target=console --show-status=no'
