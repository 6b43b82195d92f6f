"""Gets a stop signal past a shell that would die of it. That would end the container, and kill the application during its work."""
import contextlib
import os
import re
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


def is_server(pid: int) -> bool:
    """Reports whether a process is known to listen on a TCP or Unix socket. See proc_net(5)."""
    for name in "tcp", "tcp6", "unix":
        with contextlib.suppress(OSError, ValueError):
            # The inode follows TCP's state LISTEN, or a Unix socket's flag ACCEPTCON.
            found = re.findall(r" (?:0A(?: +\S+){5}|00010000 \S+ 01) +(\w+)", Path(f"/proc/{pid}/net/{name}").read_text())
            if any(link(pid, f"fd/{number}")[8:-1] in found for number in os.listdir(f"/proc/{pid}/fd")):  # socket:[INODE]
                return True
    return False


def is_reader(pid: int, started: list[int]) -> bool:
    """Reports whether a process's input is known to be a pipe, named or not, from one of `started`."""
    outputs = [link(child, name) for child in started for name in ("fd/1", "fd/2")]
    with contextlib.suppress(OSError):
        return Path(f"/proc/{pid}/fd/0").is_fifo() and link(pid, "fd/0") in outputs
    return False


def stop_children(pid: int, number: int, killed: threading.Event) -> None:
    """Stops a process's children, and waits for them. One that another may need for its last job comes after that one.

    A pipe's reader, such as tee, comes after its writer. A server, such as a database proxy, comes after those that started later.
    """
    sent: set[int] = set()
    while not killed.wait(0.2) and (started := children(pid)):  # a fork may be in progress at first
        due = [child for child in started if not is_reader(child, started)] or started  # named pipes can form a circle
        for child in set(due) - sent:
            if child == due[-1] or not is_server(child):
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
