#!/usr/bin/env bash
# Fails if a change since a commit breaks Go programs that import a package of the module in the current folder:
#   check.sh APIDIFF COMMIT
# APIDIFF is the program golang.org/x/exp/cmd/apidiff. It skips packages below internal/.
set -euo pipefail
apidiff=$(realpath "$1") commit=$2
module=$(go list -m)

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
mkdir "$work/source"
git archive "$commit" | tar -xC "$work/source"
(cd "$work/source" && "$apidiff" -m -w "$work/api" "$module")

# apidiff exits with 0 whatever it finds, and names every internal package on its standard error.
"$apidiff" -m -incompatible "$work/api" "$module" >"$work/changes" 2>"$work/log" || { cat "$work/log" >&2; exit 1; }

# A new RPC is a new method of the interfaces that protoc-gen-go-grpc generates for its service.
new_rpc='^- \./proto/[a-z0-9/]+\.[A-Za-z0-9]+Service(Client|Server)\.[A-Za-z0-9]+: added$'
if grep -vE "$new_rpc" "$work/changes" >&2; then
  echo "These changes break Go programs written for $commit. Restore the names and signatures, and add new ones beside them." >&2
  exit 1
fi
