"""Serves the protocol that protocol.go describes."""
import contextlib
import hmac
import http.server
import json
import signal
import socketserver
import sys
import urllib.parse
from pathlib import Path
from typing import Any

import oneoff
from jobs import Commands, Job
from logs import MAX_LINES
from supervisor import Unit
from system import JSON, read_config, spawn

CLOUD_INIT_LOG = Path("/var/log/cloud-init-output.log")


class Handler(http.server.BaseHTTPRequestHandler):
    server: "Server"
    timeout = 10

    def route(self) -> tuple[int, JSON]:
        unit, url = self.server.unit, urllib.parse.urlsplit(self.path)
        request = f"{self.command} {url.path}"
        if request == "GET /health":
            return unit.health_status(), {}
        if not hmac.compare_digest(self.headers.get("Authorization", "").encode(), b"Bearer " + unit.config["token"].encode()):
            return 401, {}
        query = dict(urllib.parse.parse_qsl(url.query))
        if url.path == "/job" and query.get("name") in self.server.jobs and "run" in query:
            return 200, self.server.jobs[query["name"]].status(query["run"], start=self.command == "POST")
        has_key = hmac.compare_digest(query.get("key", "").encode(), unit.config.get("command_key", "").encode())
        if request == "POST /command" and has_key and query.get("run", "").replace("-", "").isalnum():
            return 200, self.server.commands.status(query["run"], json.loads(self.rfile.read(int(self.headers["Content-Length"]))))
        if request == "GET /logs":
            try:
                return 200, unit.logs[query["source"]].page(int(query.get("tail", MAX_LINES)), query.get("after"))
            except (KeyError, ValueError):
                return 400, {}
        if request == "POST /release":
            return 200 if unit.start_release() else 409, unit.status()
        if request == "POST /start":
            unit.desire("running")
        elif request == "POST /stop":
            unit.desire("stopped")
        elif request == "POST /kill":
            unit.kill()
        elif request == "POST /waive":
            unit.health.is_waived = True
        elif request == "POST /restart" and query.get("seconds", "").isdecimal():
            unit.restart(int(query["seconds"]))
        elif request != "GET /status":
            return 404, {}
        return 200, unit.status()

    def respond(self) -> None:
        code, value = self.route()
        body = json.dumps(value, ensure_ascii=False).encode()
        self.send_response(code)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    do_GET = do_POST = respond

    def log_message(self, format: str, *args: object) -> None:
        """Keeps health checks out of the journal."""


class Server(socketserver.ThreadingTCPServer):
    unit: Unit
    jobs: dict[str, Job]
    commands: Commands
    allow_reuse_address = daemon_threads = True
    request_queue_size = 64

    def service_actions(self) -> None:
        """Runs at least twice a second, so that a kill is logged beside the output that led to it."""
        with contextlib.suppress(OSError):
            self.unit.oom_kills.poll()

    def handle_error(self, request: Any, client_address: Any) -> None:
        if not isinstance(sys.exc_info()[1], ConnectionError):  # health checks end with a reset
            super().handle_error(request, client_address)


def main(config: str, port: str, *packages: str) -> None:
    unit = Unit(read_config(config), packages)
    with contextlib.suppress(OSError), CLOUD_INIT_LOG.open("rb") as output:
        unit.logs["boot"].copy(output)
    unit.retry("find the private address", 1, unit.host.find_address)
    server = unit.retry("listen", 1, lambda: Server((unit.host.address, int(port)), Handler))
    server.unit = unit
    oneoff.write_launcher(unit.host, config)
    server.jobs = {name: Job(unit, name) for name in unit.config.get("jobs", {})}
    server.commands = Commands(unit)
    supervisor = spawn(unit.supervise)
    spawn(server.serve_forever)
    signal.signal(signal.SIGTERM, lambda *_: unit.shut_down())
    while supervisor.is_alive():
        supervisor.join(0.5)  # a signal that another thread receives does not interrupt the wait
    sys.exit(1)
