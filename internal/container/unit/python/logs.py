"""Keeps and pages the output of commands."""
import collections
import contextlib
import datetime
import itertools
import os
import threading
import time
from typing import IO, Iterable

from masking import mask

MAX_PAGE, MAX_LOG = 512 << 10, 4 << 20  # characters
MAX_LINES = 1000
LINE_OVERHEAD = 150
MAX_READ = 256 << 10  # more than a line and the longest form of a secret

Line = tuple[float, str]


class Log:
    """Keeps the last lines of one source in memory, and copies them to the journal."""

    def __init__(self, secrets: list[str], output: int = 1) -> None:
        self.secrets, self.output, self.lock = secrets, output, threading.Lock()
        self.epoch = os.urandom(4).hex()  # distinguishes cursors from before a reboot
        self.lines: collections.deque[Line] = collections.deque()
        self.size = self.count = 0

    def add(self, text: str) -> str:
        text = mask(text, self.secrets)
        with self.lock:
            self.lines.append((time.time(), text))
            self.count += 1
            self.size += len(text) + LINE_OVERHEAD
            while self.size > MAX_LOG:
                self.size -= len(self.lines.popleft()[1]) + LINE_OVERHEAD
        with contextlib.suppress(OSError):
            os.write(self.output, text.encode() + b"\n")
        return text

    def copy(self, stream: IO[bytes]) -> str:
        """Adds a stream's lines until it ends, and returns the last one that is not empty."""
        last = ""
        while line := stream.readline(MAX_READ):
            last = self.add(line.decode(errors="replace")) or last
            while line and not line.endswith(b"\n"):
                line = stream.readline(MAX_READ)
        return last

    def crash(self, since: float) -> "Log":
        """Returns the end of the lines from a time on. If the last seconds have more than a page, it keeps their start too."""
        with self.lock:
            lines = [line for line in self.lines if line[0] >= since]
        start = [line for line in lines[:-900] if line[0] >= lines[-1][0] - 5][:100]
        log = Log([])
        log.lines.extend((at, text[:500]) for at, text in start + lines[-900:])
        log.count = len(log.lines)
        return log

    def page(self, tail: int, after: str | None) -> dict[str, object]:
        def fitting(lines: Iterable[Line]) -> list[Line]:
            lines = list(lines)
            sizes = itertools.accumulate(len(text) for _, text in lines)
            return [line for line, size in zip(lines, sizes) if size <= MAX_PAGE]

        with self.lock:
            if after is None:
                lines = fitting(itertools.islice(reversed(self.lines), min(tail, MAX_LINES)))[::-1]
                end, dropped = self.count, 0
            else:
                epoch, _, number = after.partition("-")
                wanted = min(int(number), self.count) if epoch == self.epoch else 0
                oldest = self.count - len(self.lines)
                skip, dropped = max(wanted - oldest, 0), max(oldest - wanted, 0)
                lines = fitting(itertools.islice(self.lines, skip, skip + MAX_LINES))
                end = oldest + skip + len(lines)
        return {"cursor": f"{self.epoch}-{end}", "dropped": dropped, "lines": [
            {"time": datetime.datetime.fromtimestamp(at, datetime.timezone.utc).isoformat(), "text": text} for at, text in lines]}
