#!/bin/sh
# Usage: yield.sh NICENESS COMMAND...
#
# Runs a command with the CPU time that the tests leave. The caller starts this script in a new session.
#
# Linux may divide CPU time evenly among sessions, and nice then counts only within one: see "The autogroup feature" in sched(7).
# Each HAProxy and each test cluster has its own session, so the command's whole session has to yield.
niceness=$1
shift

# Without root, the kernel accepts ten such writes a second from all processes together.
if [ -w /proc/self/autogroup ]; then
  for _ in $(seq 20); do
    echo "$niceness" 2>/dev/null >/proc/self/autogroup && break
    sleep 0.1
  done
fi
exec nice -n "$niceness" "$@"
