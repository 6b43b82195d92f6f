# Runs as root on a node, which may have any version. It receives a release, and starts the installer from it.
#
#   stage.sh DIRECTORY FILE MACHINE probe|receive|formats|STEP [ARGUMENT]...
#
# DIRECTORY is named after the SHA-256 of FILE. The agent has no access to it.
set -eu
dir=$1 file=$1/$2 machine=$3
shift 3
umask 022
PATH=$PATH:/usr/sbin:/sbin
fail() {
	echo "doproxy: $*" >&2
	exit 1
}
matches() { [ -f "$1" ] && [ "$(sha256sum <"$1" | cut -d ' ' -f 1)" = "${dir##*/}" ]; }
# The first builds lack the command, and exit with 2.
formats() { "$1" node install formats 2>/dev/null || { [ $? = 2 ] && echo '{}'; } || fail "$1 does not run"; }

case $1 in
probe)
	[ -f /usr/bin/doproxy ] || fail "/usr/bin/doproxy does not exist on this machine"
	[ -z "$machine" ] || [ "$machine" = "$(uname -m)" ] || fail "the binary is built for $machine, but the node is $(uname -m)"
	install -d -m 700 "${dir%/*}" "$dir"
	if [ ! -e "$file" ] && matches /usr/bin/doproxy; then cp /usr/bin/doproxy "$file"; fi
	matches "$file" || echo missing
	;;
receive)
	part=$(mktemp -d "$dir/part.XXXXXX")
	trap 'rm -rf "$part"' EXIT
	cat >"$part/file"
	matches "$part/file" || fail "the upload is incomplete"
	if [ -z "$machine" ]; then
		dpkg-deb --extract "$part/file" "$part/root" || fail "the package is corrupt, or the disk is full"
		[ "$(dpkg-deb --field "$part/file" Package)" = doproxy ] || fail "this is not the doproxy package"
		arch=$(dpkg-deb --field "$part/file" Architecture)
		[ "$arch" = "$(dpkg --print-architecture)" ] || fail "the package is built for $arch, but the node is $(dpkg --print-architecture)"
		mv "$part/root/usr/bin/doproxy" "$dir/doproxy"
	fi
	chmod 755 "$part/file"
	sync -f "$dir"
	mv "$part/file" "$file"
	;;
formats)
	"$dir/doproxy" version --client >/dev/null || fail "the binary does not run on this node"
	installed=$(formats /usr/bin/doproxy)
	release=$(formats "$dir/doproxy")
	echo "{\"installed\": $installed, \"release\": $release}"
	;;
compare)
	exec /usr/bin/doproxy node install --directory "$dir" "$@"
	;;
*)
	[ -f "$file" ] || fail "another upgrade has removed the uploaded file"
	exec "$dir/doproxy" node install --directory "$dir" "$@"
	;;
esac
