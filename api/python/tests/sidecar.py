"""What the tests need of the sidecar: its local address, and what it does with responses."""
from __future__ import annotations

import json
import os
import threading
import zlib
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any

from .wait import LIMIT


class Sidecar:
    """A sidecar with one key, whose state is in memory."""

    copies = 0

    def __init__(self) -> None:
        Sidecar.copies += 1000
        self.copy, self.taken, self.change, self.text, self.writes = Sidecar.copies, False, 0, "", 0
        self.reads = self.requests = 0
        self.alarms: dict[str, Any] = {}  # by key and path
        self.refuses = False
        self.loses_response = False  # the connection ends after the next write, before its response
        self.changed = threading.Condition()
        self.server = ThreadingHTTPServer(("127.0.0.1", 0), type("Handler", (Handler,), {"sidecar": self}))
        self.server.daemon_threads = True
        threading.Thread(target=self.server.serve_forever, args=(0.01,), daemon=True).start()
        os.environ["STEAD_SIDECAR"] = f"http://127.0.0.1:{self.server.server_port}"

    def close(self) -> None:
        self.server.shutdown()
        self.server.server_close()

    def undo(self) -> None:
        """The copy of the service is outdated: what it has not replicated is undone."""
        self.copy, self.taken, self.change = self.copy + 1, False, 0

    def headers(self) -> dict[str, str]:
        """The headers of a request to the service. All earlier ones count as unsafe, and as ended."""
        self.requests += 1
        return {"Stead-Key": "acme", "Stead-State": str(self.copy), "Stead-Settled": f"{self.requests - 1}.{self.change}"}

    def store(self, version: str, text: str, is_record: bool) -> bool:
        copy, _, change = version.partition(".")
        if int(copy) != self.copy or self.refuses:
            self.undo()
            return False
        with self.changed:
            if is_record:
                assert self.changed.wait_for(lambda: self.change >= int(change) - 1, LIMIT), f"no change before {version} has arrived"
            if int(change) > self.change:
                self.change, self.text, self.writes = int(change), self.text + text if is_record else text, self.writes + 1
                self.changed.notify_all()
        return True

    def release(self, headers: dict[str, str], body: bytes) -> bytes:
        """Takes the state or record off a response, and returns what the client gets."""
        is_record = "stead-record-length" in headers
        assert not (is_record and "stead-state-length" in headers), headers
        length = int(headers["stead-record-length"] if is_record else headers.get("stead-state-length", -1))
        if length >= 0:
            assert int(headers["stead-state-checksum"]) == zlib.crc32(body[:length]), headers
            assert self.store(headers["stead-state"], body[:length].decode(), is_record), "the state was refused"
        if "content-length" in headers:
            assert int(headers["content-length"]) == len(body), headers
        return body[max(length, 0):]


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    sidecar: Sidecar

    def do_GET(self) -> None:
        self.sidecar.reads += 1
        if self.sidecar.taken:
            self.sidecar.undo()
        self.sidecar.taken = True
        self.respond(200, self.sidecar.text)

    def do_PUT(self) -> None:
        text = self.rfile.read(int(self.headers.get("Content-Length") or 0)).decode()
        if self.path != "/state":
            return self.serve_alarm(f"{self.headers['Stead-Key']} {self.path}", text)
        is_stored = self.sidecar.store(self.headers["Stead-State"], text, self.command == "POST")
        if self.sidecar.loses_response:
            self.sidecar.loses_response, self.close_connection = False, True
        elif is_stored:
            self.respond(204, "")
        else:
            self.respond(409, json.dumps({"code": "conflict"}))

    do_POST = do_DELETE = do_PUT

    def serve_alarm(self, at: str, text: str) -> None:
        if self.command == "DELETE":
            is_known = self.sidecar.alarms.pop(at, None)
            return self.respond(204, "") if is_known else self.respond(404, json.dumps({"code": "not_found", "detail": "none"}))
        alarm = json.loads(text)
        if not alarm["path"].startswith("/"):
            return self.respond(400, json.dumps({"code": "invalid", "detail": "path must begin with a slash"}))
        self.sidecar.alarms[at] = alarm
        self.respond(201, text)

    def respond(self, status: int, text: str) -> None:
        self.send_response(status)
        self.send_header("Stead-State", str(self.sidecar.copy))
        if status != 204:
            self.send_header("Content-Length", str(len(text.encode())))
        self.end_headers()
        self.wfile.write(text.encode())

    def log_message(self, *_: object) -> None:
        pass
