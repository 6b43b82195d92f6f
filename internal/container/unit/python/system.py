"""Runs threads and commands, and writes files."""
import os
import subprocess
import threading
from pathlib import Path
from typing import Any, Callable, Sequence

from logs import Log

JSON = dict[str, Any]


class Failure(Exception):
    """A command failed. The message is masked, and never has the command's arguments."""


def spawn(function: Callable[..., object], *args: object) -> threading.Thread:
    thread = threading.Thread(target=function, args=args, daemon=True)
    thread.start()
    return thread


def write_synced(path: Path, text: str = "") -> None:
    """Replaces a file so that it survives a power cut."""
    with open(f"{path}.new", "w") as file:
        file.write(text)
        file.flush()
        os.fsync(file.fileno())
    os.replace(f"{path}.new", path)
    directory = os.open(path.parent, os.O_RDONLY)
    os.fsync(directory)
    os.close(directory)


def execute(log: Log, args: Sequence[str | Path], timeout: int = 0, quiet: bool = False, env: JSON | None = None) -> tuple[int, str]:
    """Runs a command, and returns its exit code and its last error line. With one pipe, stderr could split a secret in stdout."""
    if timeout:
        args = ["timeout", "--verbose", "--kill-after=10", str(timeout), *args]
    stdout = subprocess.DEVNULL if quiet else subprocess.PIPE
    with subprocess.Popen(args, stdin=subprocess.DEVNULL, stdout=stdout, stderr=subprocess.PIPE, env=env) as process:
        assert process.stderr
        reader = None if quiet else spawn(log.copy, process.stdout)
        last = log.copy(process.stderr)
        if reader:
            reader.join()
    return process.returncode, last
