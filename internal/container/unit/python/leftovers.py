"""Notices the processes that a command leaves behind.

The kernel kills them when the container's first process exits, often milliseconds after they started, so polling would miss them.
ptrace(2) holds that process just before. If the tracing thread fails, the kernel detaches it and the container continues.
"""
import contextlib
import ctypes
import os
import threading
import time
from pathlib import Path

from system import spawn

PTRACE_CONT, PTRACE_DETACH, PTRACE_SEIZE = 7, 17, 0x4206
PTRACE_O_TRACEEXIT, PTRACE_EVENT_EXIT = 0x40, 6
GRACE = 0.2  # seconds for helpers that end by themselves when the command does


def ptrace(request: int, pid: int, data: int) -> None:
    if ctypes.CDLL(None).ptrace(request, pid, None, ctypes.c_long(data)):
        raise OSError


def await_exit(pid: int) -> None:
    """Returns when a traced process is about to exit. The orphans of a container are children of its first process."""
    while True:
        _, status = os.waitpid(pid, 0)
        event = status >> 16
        if event == PTRACE_EVENT_EXIT:
            break
        ptrace(PTRACE_CONT, pid, 0 if event else os.WSTOPSIG(status))  # a stop without an event is a signal to pass on


def stat(pid: int | str) -> list[str]:
    """Returns the fields of /proc/PID/stat from the third on. See proc_pid_stat(5)."""
    return Path(f"/proc/{pid}/stat").read_text(errors="replace").split(")")[-1].split()


def children(pid: int) -> list[int]:
    """Returns those that have not exited, oldest first."""
    result = []
    for name in filter(str.isdigit, os.listdir("/proc")):
        with contextlib.suppress(OSError, ValueError):
            state, parent, *rest = stat(name)
            if int(parent) == pid and state != "Z":
                result.append((int(rest[17]), int(name)))  # the start time
    return [pid for _, pid in sorted(result)]


class Leftovers:
    """Watches the next run of a container. The caller sets `ended` after it, and then reads `found`."""

    def __init__(self, pidfile: Path) -> None:
        self.found = False
        self.ended = threading.Event()
        pidfile.unlink(missing_ok=True)  # that of the previous run
        spawn(self.watch, pidfile)

    def watch(self, pidfile: Path) -> None:
        while not self.ended.wait(0.005):  # podman writes the file shortly before it lets the process run
            with contextlib.suppress(FileNotFoundError, ValueError):
                pid = int(pidfile.read_text())
                with contextlib.suppress(OSError):
                    self.trace(pid)
                return

    def trace(self, pid: int) -> None:
        ptrace(PTRACE_SEIZE, pid, PTRACE_O_TRACEEXIT)
        await_exit(pid)

        if children(pid):
            time.sleep(GRACE)
            self.found = bool(children(pid))
        ptrace(PTRACE_DETACH, pid, 0)
