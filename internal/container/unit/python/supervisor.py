"""Decides when the containers start and stop."""
import contextlib
import json
import os
import signal
import threading
import time
from typing import Any, Callable, Sequence, TypeVar

import oneoff
import scripts
from health import Health
from host import Host, login
from logs import Log
from masking import secret_forms
from memory import OOMKills
from options import stop_signal
from system import JSON, Failure, spawn, write_synced

VERSION = 9  # of the protocol
HEALTHY_AFTER = 5  # seconds
FIRST_DELAY, MAX_DELAY = 1, 15
STEADY_RUN, CLEAN_EXIT_WINDOW = 3, 180  # seconds; see SteadyRun in protocol.go
SHORT_RUNS = 2  # how many may follow a steady one

T = TypeVar("T")


def delay(failures: int) -> float:
    return min(FIRST_DELAY * 2.0 ** min(failures - 1, 10), MAX_DELAY)


class Unit:
    """Supervises the application and the release command. Files in the state directory record the actions."""

    def __init__(self, config: JSON, packages: Sequence[str]) -> None:
        secrets = secret_forms([config["token"], config.get("password", ""), login(config), *config.get("secrets", {}).values()])
        self.config = config
        self.logs = {source: Log(secrets) for source in ("boot", "app", "crash", "exit")}
        self.host = Host(config, packages, self.logs["boot"])
        self.oom_kills = OOMKills(self.logs["app"])
        self.health = Health(self.host, self.logs["app"])
        self.kill_at = float("inf")  # the end of a restart's grace period
        self.lock = threading.Condition()
        self.state, self.message, self.restarts, self.exit_code = "installing", "", 0, 0
        self.started, self.is_exiting = 0.0, False
        self.clean_exits: list[float] = []  # their times
        self.short_runs_left = 0
        self.connected = False
        self.connect_seconds = 0
        self.connected_lead = 0  # samples with a connection, minus those without
        self.shutdowns = 0  # runs of the shutdown script that are due or in progress
        self.stop_signal: int = signal.SIGTERM
        self.desired = self.load("desired", "waiting" if config.get("wait") else "running")
        self.release = self.load("release", {})

    def load(self, name: str, default: object) -> Any:
        path = self.host.disk / name
        return json.loads(path.read_text()) if path.exists() else default

    def save(self, name: str, value: object) -> None:
        write_synced(self.host.disk / name, json.dumps(value))

    def status(self) -> JSON:
        with self.lock:
            is_busy = oneoff.is_running(self.host)
            return {"state": self.state, "message": self.message, "restarts": self.restarts, "exit_code": self.exit_code,
                    "release_id": self.config.get("release_id", ""), "release": self.release, "version": VERSION,
                    "clean_exits": len(self.recent_clean_exits()), "connected": self.connected, "connect_seconds": self.connect_seconds,
                    "usually_connected": self.connected_lead > 0, "listeners": self.host.listeners(),
                    "oom_kills": self.oom_kills.poll(), "busy": is_busy or self.shutdowns > 0,
                    "shutting_down": not is_busy and self.shutdowns > 0, "health": self.health.status()}

    def recent_clean_exits(self) -> list[float]:
        return [at for at in self.clean_exits if time.monotonic() - at < CLEAN_EXIT_WINDOW]

    def health_status(self) -> int:
        with self.lock:
            is_up = self.state == "stopping" or self.state == "running" and time.monotonic() - self.started >= HEALTHY_AFTER
            if not is_up:
                return 503
            return 200 if self.health.allows_health() else 424

    def watch_health(self) -> None:
        while self.health.command:
            self.health.await_turn()
            if self.state == "running":
                with contextlib.suppress(OSError):  # there may be no memory for a process
                    self.health.check()

    def restart(self, seconds: int) -> None:
        with self.lock:
            if self.state == "running" and self.health.is_unhealthy_for(seconds):
                self.logs["app"].add("doproxy: restarting the worker, because its health command keeps failing")
                self.kill_at = time.monotonic() + seconds
                self.stop()

    def stop(self) -> None:
        self.state, self.stop_signal = "stopping", stop_signal(self.config, self.host.image)

    def due_signal(self) -> int:
        if self.state != "stopping":
            return 0
        return signal.SIGKILL if time.monotonic() > self.kill_at else self.stop_signal

    def watch_connections(self) -> None:
        """Notices a worker's connections that last. One with a wrong password is closed before the second sample."""
        while self.config.get("worker"):
            first = self.host.connections()
            time.sleep(1)
            self.connected = self.state == "running" and bool(first & self.host.connections())
            if self.connected and not self.connect_seconds:
                self.connect_seconds = int(time.monotonic() - self.started)
            if self.state == "running" and self.connect_seconds:
                self.connected_lead += 1 if self.connected else -1

    def retry(self, what: str, patience: int, step: Callable[[], T]) -> T:
        """Repeats a step until it succeeds. The state is failed after `patience` attempts."""
        failures = 0
        while True:
            try:
                result = step()
                self.message = ""
                return result
            except (Failure, OSError) as error:
                self.message = self.logs["boot"].add(f"cannot {what}: {error}")[:1000]
            failures += 1
            if failures >= patience:
                self.state = "failed"
            time.sleep(delay(failures))

    def desire(self, desired: str) -> None:
        with self.lock:
            if desired != self.desired:
                self.save("desired", desired)
                self.desired = desired
                self.lock.notify_all()
                if desired == "stopped" and "shutdown" in self.config.get("scripts", {}):
                    self.shutdowns += 1
                    spawn(self.run_shutdown)
            if desired == "stopped" and self.state == "running":
                self.stop()

    def run_shutdown(self) -> None:
        """Runs the shutdown script once no container is left to log anything, unless a rollback needs the droplet first."""
        while self.desired == "stopped" and (self.state in ("running", "stopping") or oneoff.is_running(self.host)):
            time.sleep(0.2)
        try:
            if self.desired == "stopped" and scripts.is_set_up(self.host):
                scripts.run(self.host, "shutdown")
        except (Failure, OSError) as error:
            self.logs["app"].add(f"doproxy: cannot run the shutdown script: {error}")
        with self.lock:
            self.shutdowns -= 1

    def kill(self) -> None:
        with self.lock:
            self.stop_signal = signal.SIGKILL

    def start_release(self) -> bool:
        """Returns whether the release command has ever started."""
        with self.lock:
            if not self.release and self.state == self.desired == "waiting" and "release_command" in self.config:
                self.save("release", {"state": "unknown"})  # what a reboot finds
                self.release = {"state": "running"}
                spawn(self.run_release)
            return bool(self.release)

    def run_release(self) -> None:
        result = self.run_once("release", self.config["release_command"], self.config["release_seconds"], self.logs["app"])
        with self.lock:
            self.release = result
            self.save("release", result)

    def run_once(self, name: str, command: list[str], seconds: int, log: Log, is_stopped: Callable[[], bool] = bool) -> JSON:
        """Runs a command in its own container, and returns the result. It is killed after its seconds, or once is_stopped says so."""
        deadline = float("inf")
        try:
            self.host.create(name, command, publish=False)
            deadline = time.monotonic() + seconds
            code = self.host.attach(name, log, lambda: (time.monotonic() > deadline or is_stopped()) and signal.SIGKILL)
        except (Failure, OSError) as error:
            log.add(f"cannot create the container: {error}")
            code = 125
        if code < 0 or self.is_exiting:  # podman itself was killed, or a shutdown interrupted the command
            return {"state": "unknown"}
        return {"state": "failed", "exit_code": code, "timed_out": time.monotonic() > deadline} if code else {"state": "succeeded"}

    def supervise(self) -> None:
        self.state = "installing"
        self.retry("install podman", 12, self.host.install)
        self.state = "setting-up"
        self.retry("run the setup script", 1, lambda: scripts.set_up(self.host))
        self.state = "pulling"
        self.retry("pull " + self.config["name"], 6, self.host.pull)
        spawn(self.watch_connections)
        spawn(self.watch_health)
        crashes = 0
        while True:
            with self.lock:
                while self.desired != "running":
                    self.state = self.desired
                    self.lock.notify_all()
                    self.lock.wait()
            self.retry("create the container", 3, lambda: self.host.create("app", self.config.get("command", []), publish=True))
            with self.lock:
                if self.desired != "running":
                    continue
                if self.state != "running":  # a clean exit does not interrupt its health
                    self.state, self.started = "running", time.monotonic()
                    self.kill_at = float("inf")
                    self.health.begin()
            began, began_monotonic = time.time(), time.monotonic()
            code = self.host.attach("app", self.logs["app"], self.due_signal)
            with self.lock:
                self.lock.notify_all()
                if self.state == "stopping":
                    self.state = "stopped"
                    continue
                self.oom_kills.poll()
                seconds = time.monotonic() - began_monotonic
                if self.record_clean_exit(code, seconds):
                    self.logs["exit"] = self.logs["app"].crash(began)
                    crashes = 0
                    self.lock.wait(FIRST_DELAY)
                    continue
                self.logs["crash"] = self.logs["app"].crash(began)
                self.state, self.exit_code, self.restarts = "crashed", code, self.restarts + 1
                crashes = 1 if seconds > 60 else crashes + 1
                self.lock.wait(delay(crashes))

    def record_clean_exit(self, code: int, seconds: float) -> bool:
        """Returns False for a crash. Workers exit with 0 to free their memory, and a backlog of short jobs makes some runs brief."""
        self.short_runs_left = SHORT_RUNS if seconds >= STEADY_RUN else self.short_runs_left - 1
        if code or not self.config.get("worker") or self.short_runs_left < 0:
            return False
        self.clean_exits = [*self.recent_clean_exits(), time.monotonic()]
        return True

    def shut_down(self) -> None:
        """Stops the application until the next boot, and exits."""
        with self.lock:
            self.is_exiting, self.desired = True, "stopped"
            self.desire("stopped")
            self.lock.wait_for(lambda: self.state != "stopping")
        os._exit(0)
