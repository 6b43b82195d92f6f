#!/bin/sh
# The GitHub Action: installs doproxy for the rest of the job, and deploys. action.yml describes the inputs.
set -eu

fail() {
  printf '::error::%s\n' "$*"
  exit 2
}

# An unset variable gives an empty input, so empty inputs alone must not pass for a successful deploy.
case ${INPUT_POOL:+pool},${INPUT_IMAGE:+image}${INPUT_FROM_POOL:+from},${INPUT_FILE:+file},$INPUT_INSTALL_ONLY in
  pool,image,,false) set -- deploy --timeout "$INPUT_TIMEOUT" -- "$INPUT_POOL" "$INPUT_IMAGE" ;;
  pool,from,,false) set -- deploy --timeout "$INPUT_TIMEOUT" --from "$INPUT_FROM_POOL" -- "$INPUT_POOL" ;;
  pool,image,file,false) set -- apply --timeout "$INPUT_TIMEOUT" --yes -f "$INPUT_FILE" --image "$INPUT_POOL=$INPUT_IMAGE" ;;
  pool,from,file,false) set -- apply --timeout "$INPUT_TIMEOUT" --yes -f "$INPUT_FILE" --image "$INPUT_POOL=@$INPUT_FROM_POOL" ;;
  ,,file,false) set -- apply --timeout "$INPUT_TIMEOUT" --yes -f "$INPUT_FILE" ;;
  ,,,true) set -- version --client ;;
  *) fail "set both pool and image (or from-pool) with or without file, only file, or only install-only: true (pool is '$INPUT_POOL'," \
    "image is '$INPUT_IMAGE', from-pool is '$INPUT_FROM_POOL', file is '$INPUT_FILE', install-only is '$INPUT_INSTALL_ONLY')" ;;
esac

if [ -z "$INPUT_FROM" ]; then
  version=${INPUT_VERSION:-$ACTION_REF}
  case $version in
    v*.*.*) INPUT_FROM=$GITHUB_SERVER_URL/$ACTION_REPOSITORY/releases/download/$version ;;
    *) fail "'$version' is not a release: set version to a tag such as v1.2.0" ;;
  esac
fi

prefix=$RUNNER_TEMP/doproxy
PATH=$prefix/bin:$PATH
sh "$GITHUB_ACTION_PATH/deploy/install.sh" --from "$INPUT_FROM" --prefix "$prefix" ${INPUT_SHA256:+--sha256 "$INPUT_SHA256"}
echo "$prefix/bin" >>"$GITHUB_PATH"
exec doproxy "$@"
