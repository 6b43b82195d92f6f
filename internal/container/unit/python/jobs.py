"""Runs the template's jobs and one-off commands on request: each run at most once, and one run of a job at a time."""
import collections
import fcntl

from leftovers import Leftovers
from logs import Log
from supervisor import Unit
from system import JSON, spawn

KEPT_RUNS, KEPT_LINES, KEPT_COMMANDS = 100, 100, 20


class Output(Log):
    """Keeps a run's last lines, and adds all of them to another log."""

    def __init__(self, app: Log, job: str) -> None:
        super().__init__([])
        self.app, self.prefix = app, f"[{job}] "
        self.tail: collections.deque[str] = collections.deque(maxlen=KEPT_LINES)

    def add(self, text: str) -> str:
        text = self.app.add(self.prefix + text).removeprefix(self.prefix)
        self.tail.append(text)
        return text


class Job:
    def __init__(self, unit: Unit, name: str) -> None:
        self.unit, self.name, self.container = unit, name, "job-" + name
        self.runs = unit.load(self.container, {})
        self.running = ""
        self.output: dict[str, list[str]] = {}
        self.spec, self.log = unit.config.get("jobs", {}).get(name), unit.logs["app"]
        self.is_stopped = False

    def status(self, run: str, start: bool) -> JSON:
        with self.unit.lock:
            is_ready = self.unit.state in ("running", "crashed")
            # A drain may have stopped the application since the run was assigned.
            if start and (is_ready or self.unit.state in ("stopping", "stopped")) and not self.running and run not in self.runs:
                self.record(run, {"state": "unknown"})  # what a reboot finds
                self.running = run
                spawn(self.execute, run)
            return {"ready": is_ready, "busy": bool(self.running), "output": self.output.get(run),
                    "run": {"state": "running"} if run == self.running else self.runs.get(run, {})}

    def record(self, run: str, result: JSON) -> None:
        self.runs = dict([*self.runs.items(), (run, result)][-KEPT_RUNS:])
        self.unit.save(self.container, self.runs)

    def execute(self, run: str) -> None:
        output = Output(self.log, self.name)
        leftovers = Leftovers(self.unit.host.memory / self.container)
        with open(self.unit.host.disk / "run.lock", "w") as lock:
            fcntl.flock(lock, fcntl.LOCK_SH)  # delays the droplet's deletion: see oneoff.is_running
            result = self.unit.run_once(self.container, self.spec["command"], self.spec["seconds"], output, lambda: self.is_stopped)
        leftovers.ended.set()
        result["left_processes"] = leftovers.found
        with self.unit.lock:
            self.running, self.output = "", {run: list(output.tail)}
            self.record(run, result)


class Commands:
    """Runs each one-off command as a job with a single run."""

    def __init__(self, unit: Unit) -> None:
        self.unit = unit
        self.jobs: dict[str, Job] = {}

    def status(self, run: str, request: JSON) -> JSON:
        """Carries out a CommandRequest of job.go."""
        with self.unit.lock:
            job = self.jobs.pop(run, None) or Job(self.unit, run)
            # Forgetting a command loses only its output. Its result is on disk.
            self.jobs = {name: old for name, old in self.jobs.items() if old.running or name in list(self.jobs)[-KEPT_COMMANDS:]}
            self.jobs[run] = job

            if request.get("stop"):
                job.is_stopped = True
                if not job.runs:  # a delayed request must not start it
                    job.record(run, {"state": "failed"})
            if "start" in request and not job.runs:
                # Every operator can read the application's log.
                job.spec, job.log = request["start"], Log(self.unit.logs["app"].secrets)
            return job.status(run, "start" in request)
