"""Runs threads and commands, and writes files."""
import base64
import contextlib
import gzip
import json
import os
import signal
import subprocess
import threading
from pathlib import Path
from typing import IO, Any, Callable, Sequence

from logs import Log

JSON = dict[str, Any]

DRAIN_SECONDS = 2


class Failure(Exception):
    """A command failed. The message is masked, and never has the command's arguments."""


def spawn(function: Callable[..., object], *args: object) -> threading.Thread:
    thread = threading.Thread(target=function, args=args, daemon=True)
    thread.start()
    return thread


def read_config(path: str) -> JSON:
    """Decodes the Config of userdata.go."""
    return dict(json.loads(gzip.decompress(base64.a85decode(Path(path).read_bytes()))))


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
    process = subprocess.Popen(args, stdin=subprocess.DEVNULL, stdout=stdout, stderr=subprocess.PIPE, env=env)
    last_lines: dict[object, str] = {}

    def read(stream: IO[bytes]) -> None:
        last_lines[stream] = log.copy(stream)

    readers = [spawn(read, stream) for stream in (process.stdout, process.stderr) if stream]
    code = process.wait()
    if code and timeout:
        # timeout leads a process group. What a failed command has started would run twice after a retry.
        with contextlib.suppress(OSError):
            os.killpg(process.pid, signal.SIGKILL)

    # A background process keeps the pipes open. Their readers then stay, because it would die of writing to a closed pipe.
    for reader in readers:
        reader.join(DRAIN_SECONDS if timeout else None)
    return code, last_lines.get(process.stderr, "")
