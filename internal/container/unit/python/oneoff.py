"""Implements `doproxy run`. It is a process of the SSH session, which gives it input and a terminal."""
import contextlib
import fcntl
import json
import os
import shlex
import signal
import subprocess
import sys

from host import Host
from logs import Log
from system import Failure, read_config


def write_launcher(host: Host, config: str) -> None:
    """Writes the script that the CLI calls. It passes on the service's environment."""
    env = [f"{name}={value}" for name, value in os.environ.items()]
    words = ["exec", "env", *env, sys.executable, "-IXutf8", os.path.dirname(__file__), "run", config]
    (host.memory / "run.sh").write_text(shlex.join(words) + ' "$@"\n')


def is_running(host: Host) -> bool:
    """Reports whether any command holds the lock, which the kernel releases however it ends."""
    with open(host.disk / "run.lock", "w") as lock, contextlib.suppress(BlockingIOError):
        fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
        return False
    return True


def attach(name: str, session: int) -> int:
    """Runs a container until it or the session ends. Without a terminal, sshd sends no signal."""
    process = subprocess.Popen(["podman", "start", "--attach", "--sig-proxy=false", name, "--interactive", "--detach-keys="])
    while os.getppid() == session:
        with contextlib.suppress(subprocess.TimeoutExpired):
            return process.wait(1)
    return 128 + signal.SIGHUP


def main(config: str, *command: str) -> int:
    host = Host(read_config(config), [], Log([], sys.stderr.fileno()))
    name, session, desired = f"run-{os.getpid()}", os.getppid(), host.disk / "desired"
    for number in signal.SIGHUP, signal.SIGINT, signal.SIGTERM:
        signal.signal(number, lambda received, _: sys.exit(128 + received))
    with open(host.disk / "run.lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_SH)  # before the check, so that a later stop finds the lock
        try:
            if desired.exists() and json.loads(desired.read_text()) != "running":
                raise Failure("this droplet is being removed: try again")
            host.create(name, list(command), publish=False, extra=["--interactive", f"--tty={os.isatty(0)}"])
            return attach(name, session)
        except (Failure, OSError) as error:
            host.log.add(f"doproxy: {error}")
            return 125
        finally:
            signal.signal(signal.SIGHUP, signal.SIG_IGN)
            host.succeeds("podman", "rm", "--force", "--ignore", "--volumes", name)
