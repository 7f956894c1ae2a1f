"""The requests to the sidecar."""
from __future__ import annotations

import http.client
import os
import urllib.parse
import warnings
from email.message import Message


class Refused(Exception):
    """The sidecar has not replicated a change, or not accepted an alarm. The next request gets the last state that was replicated."""


_idle: list[http.client.HTTPConnection] = []


def call(method: str, key: str, copy: str, text: bytes = b"", follows_undo: bool = False) -> tuple[bytes, int]:
    """Reads or writes the state of a key; POST appends to it. Returns the state, and the number of its copy."""
    if not os.environ.get("STEAD_SIDECAR"):
        warnings.warn("STEAD_SIDECAR is not set: all requests share one state, which is only in the memory of this process. "
                      "Start the service with: stead sidecar --memory-state ... -- python3 ...", stacklevel=2)
        return b"", 0
    fields = {"Stead-Key": key, "Stead-State": copy, **({"Stead-Undone": "yes"} if follows_undo else {})}
    status, headers, content = send(method, "/state", fields, text)
    if status >= 300:
        raise Refused(f"the sidecar has refused the state: {content.decode()}")
    return content, int(headers.get("Stead-State") or 0)


def send(method: str, path: str, headers: dict[str, str], body: bytes) -> tuple[int, Message, bytes]:
    """Sends a request that may arrive twice. Returns the status, the headers and the body of the response."""
    base = urllib.parse.urlsplit(os.environ["STEAD_SIDECAR"])
    while True:
        try:
            connection, is_used = _idle.pop(), True
        except IndexError:
            connection, is_used = http.client.HTTPConnection(base.netloc), False
        try:
            connection.request(method, base.path + path, body or None, headers)
            response = connection.getresponse()
            content = response.read()
        except (http.client.HTTPException, OSError):
            connection.close()
            if is_used:
                continue  # the sidecar closes connections that are idle for long; it notices changes that it gets twice
            raise
        _idle.append(connection)
        return response.status, response.headers, content
