"""Runs the template's host scripts."""
import os
import re
import time

from host import Host
from system import Failure, execute, write_synced

SECONDS = {"setup": 1800, "shutdown": 120}
APT_SECONDS, APT_DELAY = 180, 5  # two such waits leave time for the rest of a boot, whose default deadline is 10 minutes


class AptFailure(Failure):
    """A script failed with apt's exit code, or after a message about its lock."""


def run(host: Host, name: str) -> None:
    """Runs a script, if the template has it, with only the secrets that it names. Its output goes to the boot log."""
    scripts = host.config.get("scripts", {})
    if text := scripts.get(name):
        path = host.disk / f"{name}-script"
        write_synced(path, text if text.startswith("#!") else "#!/bin/sh -e\n" + text)
        path.chmod(0o700)
        secrets = {key: host.config["secrets"][key] for key in scripts.get("secrets", [])}
        began = time.time()
        code, last = execute(host.log, [path], SECONDS[name], env={"HOME": "/root", **os.environ, **secrets})
        if code:
            is_locked = any(re.search("Could not get lock|dpkg.* locked", line) for _, line in host.log.crash(began).lines)
            failure = AptFailure if code == 100 or is_locked else Failure
            raise failure(f"it exited with code {code}: {last}".removesuffix(": "))


def is_set_up(host: Host) -> bool:
    return (host.disk / "set-up").exists()


def set_up(host: Host) -> None:
    if is_set_up(host):
        return
    if host.config.get("scripts", {}).get("setup"):
        # DigitalOcean's vendor script uses apt. Waiting comes before retrying, because not every script can run twice.
        host.log.add("waiting for cloud-init")
        host.succeeds("cloud-init", "status", "--wait", timeout=APT_SECONDS)
        run_setup(host)
    write_synced(host.disk / "set-up")


def run_setup(host: Host) -> None:
    """Retries while apt fails, because automatic updates and a slow vendor script may still take its lock."""
    deadline = time.monotonic() + APT_SECONDS
    while True:
        try:
            return run(host, "setup")
        except AptFailure:
            if time.monotonic() > deadline:
                raise
        host.log.add("apt failed; retrying the setup script")
        time.sleep(APT_DELAY)
