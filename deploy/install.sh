#!/bin/sh
# Installs doproxy from a release, on Linux or macOS. Nothing runs before the last line, so a truncated download does nothing.
set -eu

# The copy in a published release has that release's URL here.
from=''

usage() {
  cat <<END
Usage: install.sh [--from URL] [--prefix DIRECTORY] [--sha256 CHECKSUM]

  --from    URL or directory with a release's files${from:+ (default: $from)}
  --prefix  install to DIRECTORY/bin (default: ~/.local; as root, /usr on Linux and /usr/local on macOS)
  --sha256  expected checksum of the archive (default: its entry in the release's SHA256SUMS)
END
}

fail() {
  printf 'install.sh: %s\n' "$*" >&2
  exit 1
}

parse_options() {
  prefix='' expected=''
  while [ $# -gt 0 ]; do
    case $1 in
      --from) from=${2:-} ;;
      --prefix) prefix=${2:-} ;;
      --sha256) expected=$(printf %s "${2:-}" | tr A-F a-f | sed s/^sha256://) ;;
      -h | --help) usage && exit ;;
      *) usage >&2 && fail "unknown option $1" ;;
    esac
    [ -n "${2:-}" ] || fail "$1 needs a value"
    shift 2
  done
  [ -n "$from" ] || fail "this copy belongs to no published release: pass --from with a release's URL or directory, such as bin/package"
}

detect_platform() {
  case $(uname -m) in
    x86_64) platform=amd64 ;;
    aarch64 | arm64) platform=arm64 ;;
    *) fail "the architecture $(uname -m) is not supported: doproxy runs on amd64 and arm64" ;;
  esac
  case $(uname -s) in
    # Nodes run and upgrade /usr/bin/doproxy, which a copy in /usr/local/bin would shadow.
    Linux) system_prefix=/usr ;;
    Darwin) system_prefix=/usr/local platform=darwin-$platform ;;
    *) fail "$(uname -s) is not supported: doproxy runs on Linux and macOS, and on Windows in WSL" ;;
  esac
  if [ "$(id -u)" = 0 ]; then prefix=${prefix:-$system_prefix}; else prefix=${prefix:-$HOME/.local}; fi
  prefix=${prefix%/}
}

download() {
  case $from in
    http://* | https://*)
      curl --fail --silent --show-error --location --proto-redir "=https,${from%%:*}" \
        --retry 3 --connect-timeout 20 --speed-time 60 --output "$work/$1" "${from%/}/$1"
      ;;
    *) cp "$from/$1" "$work/$1" ;;
  esac || fail "cannot download $1 from $from"
}

checksum() {
  if command -v sha256sum >/dev/null; then sha256sum; else shasum -a 256; fi | cut -d ' ' -f 1
}

# A rename leaves a running binary intact. macOS kills one that was overwritten in place.
# All files are copied first, so that a full disk cannot leave a mix of versions.
place() {
  for file; do
    [ -f "$work/usr/$file" ] || continue
    mkdir -p "$prefix/${file%/*}" && cp "$work/usr/$file" "$prefix/$file.new" && continue
    for copy; do rm -f "$prefix/$copy.new"; done
    fail "cannot write $prefix/$file: nothing was installed"
  done
  for file; do
    [ ! -f "$work/usr/$file" ] || mv -f "$prefix/$file.new" "$prefix/$file"
  done
}

main() {
  parse_options "$@"
  detect_platform
  if dpkg-query --search "$prefix/bin/doproxy" >/dev/null 2>&1; then
    fail "$prefix/bin/doproxy belongs to a Debian package: install the release's .deb file instead"
  fi
  [ ! -d "$prefix/bin/doproxy" ] || fail "$prefix/bin/doproxy is a directory: remove it, or pass another --prefix"
  command -v sha256sum >/dev/null || command -v shasum >/dev/null || fail "cannot verify the download: install sha256sum or shasum"
  umask 022
  work=$(mktemp -d)
  trap 'rm -rf "$work"' EXIT
  trap 'exit 130' HUP INT TERM

  download SHA256SUMS
  entry=$(grep -m 1 -E "^[0-9a-f]{64}  doproxy_[^/ ]+_$platform\.tar\.gz\$" "$work/SHA256SUMS") ||
    fail "$from/SHA256SUMS lists no archive for $platform"
  archive=${entry##* } expected=${expected:-${entry%% *}}
  echo "Downloading $archive"
  download "$archive"
  actual=$(checksum <"$work/$archive")
  [ "$actual" = "$expected" ] || fail "the SHA-256 of $archive is $actual, not $expected: nothing was installed"
  tar -xzf "$work/$archive" -C "$work"
  [ -f "$work/usr/bin/doproxy" ] || fail "$archive does not contain doproxy"

  { mkdir -p "$prefix/bin" && [ -w "$prefix/bin" ]; } || fail "cannot write to $prefix/bin: run this as root, or pass another --prefix"
  set -- share/doc/doproxy/copyright lib/doproxy/doproxy-linux-amd64 bin/doproxy
  for page in "$work"/usr/share/doproxy/docs/*.md; do set -- "${page#"$work"/usr/}" "$@"; done
  place "$@"
  echo "Verified the checksum and installed $prefix/bin/doproxy"
  [ "$(command -v doproxy)" = "$prefix/bin/doproxy" ] || echo "To use it, add $prefix/bin to the start of your PATH."
}

main "$@"
