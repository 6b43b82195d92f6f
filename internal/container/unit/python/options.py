"""Translates the pool's settings and the image's OCI configuration for podman."""
import json
import signal
import socket

from memory import default_limit
from system import JSON

OWN_INITS = "/init", "/sbin/init", "/usr/sbin/init"  # s6-overlay and systemd must be PID 1
IGNORED_BY_DEFAULT = signal.SIGCHLD, signal.SIGCONT, signal.SIGURG, signal.SIGWINCH


def process_options(name: str, command: list[str], config: JSON, image: JSON) -> list[str]:
    """Returns the options for a container's host name, entrypoint, init process, memory and volumes."""
    # podman copies /etc/hosts, in which the droplet's own name is a loopback address.
    hostname = f"{name[:20]}-{socket.gethostname().split('.')[0][-40:]}"
    options = [f"--hostname={hostname}"]
    if "entrypoint" in config:
        options.append("--entrypoint=" + json.dumps(config["entrypoint"]))
    if config.get("init", not has_own_init(command, config, image)):
        options += ["--init", "--init-path=/usr/bin/catatonit"]
    if (limit := config.get("memory_mib", default_limit())) > 0:
        options.append(f"--memory={limit}m")
    if name != "app":  # the limits of several containers exceed the droplet's memory
        options.append("--oom-score-adj=1000")
    else:  # unlike anonymous volumes, named ones outlive their container. --volume cannot express other paths.
        options += [f"--volume=app-{i}:{path}" for i, path in enumerate(image.get("Volumes") or []) if path[:1] == "/" and ":" not in path]
    return options


def has_own_init(command: list[str], config: JSON, image: JSON) -> bool:
    """Reports whether a container starts an init system. An entrypoint script usually ends by executing its arguments."""
    entrypoint = config.get("entrypoint") or image.get("Entrypoint") or []
    if not command and "entrypoint" not in config:
        command = image.get("Cmd") or []
    return any(word in OWN_INITS for word in entrypoint + command[:1])


def stop_signal(config: JSON, image: JSON) -> int:
    """Returns the signal that stops the application. An image's may be meant for its web server, as SIGWINCH is for Apache."""
    if "stop_signal" in config:
        return parse_signal(config["stop_signal"])
    number = parse_signal(image.get("StopSignal") or "TERM")
    return signal.SIGTERM if config.get("worker") and number in IGNORED_BY_DEFAULT else number


def parse_signal(name: str) -> int:
    """Parses a signal such as SIGQUIT, quit, 3 or SIGRTMIN+3. podman rejects an image with an invalid one."""
    name = name.upper().removeprefix("SIG")
    if name.isdigit():
        return int(name)
    name, offset = (name[:5], name[5:]) if name.startswith("RT") else (name, "")
    return int(getattr(signal, "SIG" + name, signal.SIGTERM)) + int(offset or 0)
