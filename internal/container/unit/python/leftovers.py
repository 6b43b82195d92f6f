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


def has_children(pid: int) -> bool:
    """Reports whether a process has a child that is not a zombie. The orphans of a container are children of its first process."""
    children = Path(f"/proc/{pid}/task/{pid}/children").read_text().split()
    return any(b") Z " not in Path(f"/proc/{child}/stat").read_bytes() for child in children)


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
        while True:
            _, status = os.waitpid(pid, 0)
            event = status >> 16
            if event == PTRACE_EVENT_EXIT:
                break
            ptrace(PTRACE_CONT, pid, 0 if event else os.WSTOPSIG(status))  # a stop without an event is a signal to pass on

        if has_children(pid):
            time.sleep(GRACE)
            self.found = has_children(pid)
        ptrace(PTRACE_DETACH, pid, 0)
