"""Gets a stop signal past a shell that would die of it. That would end the container, and kill the application in the middle of its work."""
import contextlib
import os
import signal
import time
from pathlib import Path

from system import spawn

SHELLS = "sh", "dash", "bash", "busybox"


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


def is_default(pid: int, number: int) -> bool:
    """Reports whether a process neither ignores nor catches a signal. These two masks lack the real-time signals."""
    return number < 32 and not any(int(mask) >> (number - 1) & 1 for mask in stat(pid)[30:32])


def stop(pid: int, number: int) -> None:
    """Signals a process. A shell without a trap gets the signal after its children have exited."""
    name = ""
    with contextlib.suppress(OSError):
        name = Path(f"/proc/{pid}/exe").readlink().name
    with contextlib.suppress(OSError):
        if name == "podman-init" and (started := children(pid)):
            stop(started[0], number)  # the others are orphans
        elif name in SHELLS and is_default(pid, number):
            os.kill(pid, signal.SIGSTOP)  # or it would start its next command
            time.sleep(0.2)  # a fork may be in progress
            for child in children(pid):
                spawn(stop, child, number)
            while children(pid):
                time.sleep(0.2)
            os.kill(pid, number)
            os.kill(pid, signal.SIGCONT)
        else:
            os.kill(pid, number)
