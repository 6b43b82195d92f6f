"""Installs and drives podman."""
import base64
import contextlib
import json
import os
import re
import signal
import socket
import subprocess
import threading
import urllib.parse
import urllib.request
import zipfile
from pathlib import Path
from typing import Callable, Sequence

import memory
from logs import Log
from options import process_options
from shells import stop
from system import JSON, Failure, execute, spawn, write_synced

NETWORK = "doproxy"
SUBNET = "192.0.0.0/26"  # podman's default, 10.88.0.0/16, may be a VPC's range

# The metadata service has the user data, with its secrets. Only containers' packets are forwarded, and that chain's last rule leaves the
# published port as the only way in. On the droplet itself, DigitalOcean's monitoring agent needs the service too.
RULES = """table inet doproxy
delete table inet doproxy
table inet doproxy {
  chain forward {
    type filter hook forward priority -10
    ip daddr %(metadata)s reject
    ip saddr != %(subnet)s ct state new ct status & dnat == 0 drop
  }
  chain output {
    type filter hook output priority -10
    ip daddr %(metadata)s meta skuid != {0, "do-agent"} reject
  }
}
"""


class Host:
    """Prepares the droplet, and creates containers on it."""

    def __init__(self, config: JSON, packages: Sequence[str], log: Log) -> None:
        self.config, self.packages, self.log = config, packages, log
        self.metadata = os.environ["METADATA_URL"]
        self.disk, self.memory = Path(os.environ["STATE_DIRECTORY"]), Path(os.environ["RUNTIME_DIRECTORY"])
        self.address = ""
        self.image: JSON = {}

    def run(self, *args: str | Path, timeout: int = 120, quiet: bool = True) -> None:
        code, last = execute(self.log, args, timeout, quiet)
        if code:
            raise Failure(last or f"{args[0]} exited with code {code}")

    def succeeds(self, *args: str, timeout: int = 120) -> bool:
        return execute(self.log, args, timeout, quiet=True)[0] == 0

    def find_address(self) -> None:
        direct = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        with direct.open(self.metadata + "interfaces/private/0/ipv4/address", timeout=5) as response:
            self.address = socket.inet_ntoa(socket.inet_aton(response.read().decode().strip()))

    def add_swap(self) -> None:
        """Keeps apt from running out of memory on the smallest droplets."""
        kib = memory.counters("meminfo")
        if kib["MemTotal"] < 700 << 10 and not kib["SwapTotal"]:
            swap = self.disk / "swap"
            swap.touch(0o600)
            with contextlib.suppress(Failure):
                self.run("fallocate", "--length", "512M", swap)
                self.run("mkswap", swap)
                self.run("swapon", swap)

    def install(self) -> None:
        self.add_swap()
        if not (self.disk / "installed").exists():
            script = zipfile.Path(Path(__file__).parent, "install-packages").read_text()
            self.run("sh", "-c", script, "sh", "--once", "-oDPkg::Lock::Timeout=60", "--fix-broken", *self.packages,
                     timeout=1800, quiet=False)
            self.run("sync", "--file-system", self.disk)
            write_synced(self.disk / "installed")
        if not self.succeeds("podman", "network", "exists", NETWORK):
            self.run("podman", "network", "create", "--disable-dns", "--subnet", SUBNET, NETWORK)
        jobs = [path.name for path in self.disk.glob("job-*")]  # each job and one-off command that ever started
        self.run("podman", "rm", "--force", "--ignore", "--volumes", "app", "release", *jobs)  # those of a unit that was killed
        self.succeeds("useradd", "--system", "do-agent")  # RULES name it, and its package may be installed later
        self.block_metadata()
        # Published ports use connection tracking, whose default table holds only a few thousand connections on small droplets.
        # Before netavark 1.9, the bridge's MAC address changes as containers start and exit. arp_notify announces each change to the
        # others, which would otherwise lose their network until their ARP entry expires.
        self.succeeds("sysctl", "-qw", "net.netfilter.nf_conntrack_max=262144", "net.ipv4.conf.all.arp_notify=1")

    def block_metadata(self) -> None:
        rules = self.memory / "rules.nft"
        if not rules.exists():  # a concurrent call may be reading it
            write_synced(rules, RULES % {"metadata": urllib.parse.urlsplit(self.metadata).hostname, "subnet": SUBNET})
        self.run("nft", "-f", rules)

    def pull(self) -> None:
        image = self.config["image"]
        if self.succeeds("podman", "image", "exists", image):
            return  # a reboot needs no registry
        auths, file = {}, self.memory / "auth.json"
        if "password" in self.config:
            auths[image.split("/")[0]] = {"auth": base64.b64encode(login(self.config).encode()).decode()}
        file.write_text(json.dumps({"auths": auths}))
        self.run("podman", "pull", "--authfile", file, image, timeout=1800)

    def inspect(self) -> None:
        """Reads the image's configuration."""
        if not self.image:
            args = ["timeout", "120", "podman", "inspect", "--type=image", self.config["image"]]
            result = subprocess.run(args, stdin=subprocess.DEVNULL, capture_output=True, text=True)
            if result.returncode:
                raise Failure(self.log.add("podman inspect: " + result.stderr))
            self.image = json.loads(result.stdout)[0]["Config"]

    def create(self, name: str, command: list[str], publish: bool, extra: Sequence[str] = ()) -> None:
        """Creates a container, unless the metadata service cannot be blocked. `podman run` would keep the secrets in the process list."""
        self.block_metadata()
        self.inspect()
        port = self.config.get("port")
        in_image = [entry.split("=")[0] for entry in self.image.get("Env") or []]
        env = {key: value for key, value in self.config.get("release_env", {}).items() if key not in in_image}
        env |= {**({"PORT": port} if port else {}), **self.config.get("env", {}), **self.config.get("secrets", {})}
        options = [f"--env={key}={value}" for key, value in env.items()]
        if port and publish:
            options.append(f"--publish={self.address}:{port}:{port}")
        (self.memory / name).unlink(missing_ok=True)
        self.run("podman", "create", f"--name={name}", "--replace", "--rm", "--pull=never", f"--network={NETWORK}",
                 f"--pidfile={self.memory / name}", "--log-driver=none", "--no-healthcheck",
                 "--pids-limit=-1", "--sysctl=net.ipv4.ip_unprivileged_port_start=0",  # Docker's defaults, which images expect
                 *process_options(name, command, self.config, self.image), *options, *extra, "--", self.config["image"], *command)

    def app_pid(self) -> int:
        """Returns the first process of the application's last container, or 0."""
        with contextlib.suppress(OSError, ValueError):
            return int((self.memory / "app").read_text())
        return 0

    def sockets(self, size: int = -1) -> str:
        """Returns up to `size` characters of each of the application's TCP tables."""
        text = ""
        for name in "tcp", "tcp6":
            with contextlib.suppress(OSError), open(memory.PROC / f"{self.app_pid()}/net/{name}") as file:
                text += file.read(size)
        return text

    def listeners(self) -> list[str]:
        """Returns the addresses of the listening sockets (state 0A). They come first, and a busy server's whole table is slow to read."""
        return re.findall(r": (\S+) \S+ 0A ", self.sockets(32000))

    def connections(self) -> set[tuple[str, str]]:
        """Returns the local ends of the application's established TCP connections (state 01) on which another address has responded."""
        # The tenth field after the state is the delayed ACK timeout, which is 0 until the peer has sent data.
        return set(re.findall(r": (\w+):(\w+) (?!\1)\S+ 01 (?:\S+ +){9}[1-9]", self.sockets()))

    def attach(self, name: str, log: Log, due_signal: Callable[[], int]) -> int:
        """Runs a created container, and returns its exit code. It sends each signal that due_signal returns, once."""
        exited = threading.Event()
        killed = threading.Event()

        def watch() -> None:
            sent: set[int] = set()
            while not exited.wait(0.2):
                # Ubuntu's AppArmor profiles can deny the signals of `podman kill`.
                with contextlib.suppress(OSError, ValueError):
                    if (number := due_signal()) and number not in sent:
                        pid = int((self.memory / name).read_text())
                        if number == signal.SIGKILL:
                            killed.set()
                            os.kill(pid, number)
                        else:
                            spawn(stop, pid, number, killed)
                        sent.add(number)

        spawn(watch)
        try:
            return execute(log, ["podman", "start", "--attach", "--sig-proxy=false", name])[0]
        finally:
            exited.set()


def login(config: JSON) -> str:
    return f"{config.get('username', '')}:{config.get('password', '')}"
