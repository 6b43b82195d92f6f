"""Runs the template's host scripts."""
import os

from host import Host
from system import Failure, execute, write_synced

SECONDS = {"setup": 1800, "shutdown": 120}


def run(host: Host, name: str) -> None:
    """Runs a script, if the template has it, with only the secrets that it names. Its output goes to the boot log."""
    scripts = host.config.get("scripts", {})
    if text := scripts.get(name):
        path = host.disk / f"{name}-script"
        write_synced(path, text if text.startswith("#!") else "#!/bin/sh -e\n" + text)
        path.chmod(0o700)
        secrets = {key: host.config["secrets"][key] for key in scripts.get("secrets", [])}
        code, last = execute(host.log, [path], SECONDS[name], env={"HOME": "/root", **os.environ, **secrets})
        if code:
            raise Failure(f"it exited with code {code}: {last}".removesuffix(": "))


def is_set_up(host: Host) -> bool:
    return (host.disk / "set-up").exists()


def set_up(host: Host) -> None:
    if not is_set_up(host):
        run(host, "setup")
        write_synced(host.disk / "set-up")
