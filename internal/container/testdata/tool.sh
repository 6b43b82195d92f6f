#!/bin/sh
# Replaces every program with which the unit changes a droplet. It records its calls in $ROOT/calls, and fails while $ROOT/fail-NAME
# exists. A container is a process of this machine.
name=${0##*/}
[ "$name" = podman ] && name=$1
echo "$name" >>"$ROOT/calls"
if [ -e "$ROOT/fail-$name" ]; then
	cat "$ROOT/fail-$name" >&2
	exit 1
fi
case $name in
cloud-init) while [ -e "$ROOT/vendor-script" ]; do sleep 0.01; done ;;
image) test -e "$ROOT/pulled" ;;
pull) cat "$3" >"$ROOT/pulled" ;;
inspect) echo "[{\"Config\": {$(cat "$ROOT/image")}}]" ;;
create)
	printf '%s\n' "$@" >"$ROOT/${2#--name=}.options"
	exec >"$ROOT/${2#--name=}.args"
	while [ "$1" != -- ]; do
		case $1 in --env=*) printf '%s\0' "${1#--env=}" ;; esac
		shift
	done
	shift 2
	printf '%s\0' "$@"
	;;
exec)
	shift 3
	"$@"
	exit $?
	;;
start)
	export PIDFILE="$RUNTIME_DIRECTORY/$4"
	bash -c 'mapfile -d "" args <"$0"; echo $$ >"$PIDFILE"; exec env "${args[@]}"' "$ROOT/$4.args"
	exit $?
	;;
esac
