"""Gets a stop signal past a shell that would die of it. That would end the container, and kill the application during its work."""
import contextlib
import os
import signal
import threading
from pathlib import Path

from leftovers import PTRACE_DETACH, PTRACE_SEIZE, PTRACE_O_TRACEEXIT, await_exit, children, ptrace, stat
from system import spawn

SHELLS = "sh", "dash", "bash", "busybox"


def is_default(pid: int, number: int) -> bool:
    """Reports whether a process neither ignores nor catches a signal. These two masks lack the real-time signals."""
    return number < 32 and not any(int(mask) >> (number - 1) & 1 for mask in stat(pid)[30:32])


def link(pid: int, name: str) -> str:
    """Returns the last element of a link's target in /proc/PID, or "" if it is unknown."""
    with contextlib.suppress(OSError):
        return Path(f"/proc/{pid}/{name}").readlink().name
    return ""


def stop_children(pid: int, number: int, killed: threading.Event) -> None:
    """Stops a process's children, and waits for them. A pipe's reader, such as tee, comes after its writer, which would die without it."""
    sent: set[int] = set()
    while not killed.wait(0.2) and (started := children(pid)):  # a fork may be in progress at first
        outputs = [link(child, name) for child in started for name in ("fd/1", "fd/2")]
        for child in set(started) - sent:
            name = link(child, "fd/0")
            if not (name.startswith("pipe:") and name in outputs):
                spawn(stop, child, number, killed)
                sent.add(child)


def stop(pid: int, number: int, killed: threading.Event) -> None:
    """Signals a process. The init process, and a shell without a trap, stay until their children have exited or `killed` is set."""
    name = link(pid, "exe")
    with contextlib.suppress(OSError):
        if name == "podman-init" and (started := children(pid)):
            try:
                ptrace(PTRACE_SEIZE, pid, PTRACE_O_TRACEEXIT)  # after SIGSTOP it would not reap the daemons that a script waits for
            finally:
                spawn(stop, started[0], number, killed)  # the others are orphans, which the command may still need
            await_exit(pid)
            stop_children(pid, signal.SIGTERM, killed)  # a shell's background processes ignore SIGINT and SIGQUIT
            ptrace(PTRACE_DETACH, pid, 0)
        elif name in SHELLS and is_default(pid, number):
            os.kill(pid, signal.SIGSTOP)  # or it would start its next command
            stop_children(pid, number, killed)
            os.kill(pid, number)
            os.kill(pid, signal.SIGCONT)
        else:
            os.kill(pid, number)
