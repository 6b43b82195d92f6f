#!/usr/bin/env bash
# Fails if a change since a commit breaks Go programs that import a package of the module in the current folder:
#   check.sh APICHECK COMMIT
# APICHECK is the program in this folder. It skips packages below internal/.
set -euo pipefail
apicheck=$(realpath "$1") commit=$2

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
mkdir "$work/source"
git archive "$commit" | tar -xC "$work/source"
"$apicheck" "$work/source" . >"$work/changes"

# A new RPC is a new method of the interfaces that protoc-gen-go-grpc generates for its service.
new_rpc='^- \./proto/[a-z0-9/]+\.[A-Za-z0-9]+Service(Client|Server)\.[A-Za-z0-9]+: added$'
if grep -vE "$new_rpc" "$work/changes" >&2; then
  echo "These changes break Go programs written for $commit. Restore the names and signatures, and add new ones beside them." >&2
  exit 1
fi
