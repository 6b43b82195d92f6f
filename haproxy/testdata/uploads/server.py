"""The application of the upload matrix on gunicorn. RUNS names a folder."""

import os
import socket
import time
from collections.abc import Callable, Iterator
from typing import Any
from urllib.parse import parse_qsl

TEXT = b"the whole response"


def app(environ: dict[str, Any], start_response: Callable[..., Any]) -> Iterator[bytes]:
    options = dict(parse_qsl(environ["QUERY_STRING"]))
    path = environ["PATH_INFO"]
    status = options.get("status", "200") + " Status"
    headers = [] if options.get("framing") == "chunked" else [("Content-Length", str(len(TEXT)))]
    if environ["REQUEST_METHOD"] != "GET":
        with open(os.path.join(os.environ["RUNS"], options["id"]), "a") as runs:
            runs.write("x")

    if path == "/early":
        time.sleep(0.05)
    else:
        environ["wsgi.input"].read()

    start_response(status, headers)
    if path == "/cut":
        yield TEXT[:-1]
        time.sleep(0.05)
    if path in ("/cut", "/drop"):
        environ["gunicorn.socket"].shutdown(socket.SHUT_RDWR)
    yield TEXT
