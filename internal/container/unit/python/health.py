"""Runs a worker's health command in its container. protocol.go has the rules."""
import contextlib
import os
import signal
import threading
import time
from pathlib import Path

from host import Host
from logs import Log
from shells import link
from system import JSON, execute

TICK, TICKS, TIMEOUT = 5.0, 6, 30  # the interval is TICKS * TICK seconds
RETRIES = 3
KEPT_LINES, LINE_SIZE = 10, 400


class Health:
    """Keeps the command's results. Its state is empty without a command, and until the application starts."""

    def __init__(self, host: Host, log: Log) -> None:
        self.host, self.log = host, log
        self.command = host.config.get("health_command", [])
        # Linux ignores RLIMIT_LOCKS, and children inherit it. This value marks the command's processes, even if they daemonize.
        self.mark = (1 << 40) + os.getpid()
        self.state = ""
        self.failures = 0
        self.last_failure: JSON = {}
        self.unhealthy_since = 0.0
        self.is_waived = False

    def status(self) -> JSON:
        return {"state": self.state, "failures": self.failures, "waived": self.is_waived, **self.last_failure}

    def allows_health(self) -> bool:
        return self.state in ("", "healthy") or self.is_waived

    def is_unhealthy_for(self, seconds: int) -> bool:
        return self.state == "unhealthy" and time.monotonic() - self.unhealthy_since >= seconds

    def begin(self) -> None:
        """Requires another success, because the application starts again."""
        self.state = "starting" if self.command else ""

    def await_turn(self) -> None:
        """Follows the wall clock, so that all workers notice an outage together, and none is replaced for noticing it first."""
        while True:
            time.sleep(TICK - time.time() % TICK)
            if self.state == "starting" or round(time.time() / TICK) % TICKS == 0:
                return

    def check(self) -> None:
        """Runs the command once. A failure does not count if the container has exited meanwhile."""
        pid = self.host.app_pid()
        if not link(pid, "exe"):
            return

        output, began = Log(self.log.secrets, -1), time.monotonic()
        timer = threading.Timer(TIMEOUT, self.kill_processes, [pid])
        timer.start()
        code = execute(output, ["prlimit", f"--locks={self.mark}", "podman", "exec", "--", "app", *self.command], TIMEOUT + 30)[0]
        timer.cancel()
        self.kill_processes(pid)

        if not code:
            self.state, self.failures, self.last_failure, self.is_waived = "healthy", 0, {}, False
        elif link(pid, "exe"):
            lines = [text[:LINE_SIZE] for _, text in list(output.lines)[-KEPT_LINES:]]
            self.record_failure(code, time.monotonic() - began >= TIMEOUT, lines)

    def record_failure(self, code: int, timed_out: bool, lines: list[str]) -> None:
        for line in [*lines, "timed out" if timed_out else f"exited with code {code}"]:
            self.log.add("[health_command] " + line)

        self.last_failure = {"exit_code": code, "timed_out": timed_out, "output": lines}
        self.failures += 1
        if self.state == "healthy" and self.failures >= RETRIES:
            self.unhealthy_since = time.monotonic()
            self.state = "unhealthy"

    def kill_processes(self, app: int) -> None:
        """Kills the marked processes in the container. Killing podman instead would leave them, and a stale exec session."""
        namespace, killed = link(app, "ns/pid"), {0}
        while found := {pid for pid in map(int, filter(str.isdigit, os.listdir("/proc"))) if self.is_marked(pid, namespace)} - killed:
            killed |= found
            for pid in found:
                with contextlib.suppress(OSError):
                    os.kill(pid, signal.SIGKILL)

    def is_marked(self, pid: int, namespace: str) -> bool:
        with contextlib.suppress(OSError):
            return link(pid, "ns/pid") == namespace and f" {self.mark} " in Path(f"/proc/{pid}/limits").read_text()
        return False
