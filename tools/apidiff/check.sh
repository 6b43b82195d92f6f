#!/usr/bin/env bash
# Fails if a change since a commit breaks Go programs that import some packages of the module in the current folder:
#   check.sh APICHECK COMMIT PACKAGE...
# APICHECK is the program in this folder.
set -euo pipefail
apicheck=$(realpath "$1") commit=$2
shift 2

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
mkdir "$work/source"
git archive "$commit" | tar -xC "$work/source"
"$apicheck" "$work/source" . "$@" >"$work/changes"

# A new RPC is a new method of the interfaces that protoc-gen-go-grpc generates for its service.
new_rpc='^\./proto/[a-z0-9/]+\.[A-Za-z0-9]+Service(Client|Server)\.[A-Za-z0-9]+: added$'
sed -E "\#$new_rpc#d" "$work/changes" | "$(dirname "$0")/../reject-breaks" go
