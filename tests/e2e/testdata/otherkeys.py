"""A service with notes for each tenant that passes requests on to its sidecar: METHOD /t/KEY/sidecar/PATH.

Arguments: the port, and the path of the tenant's database, in which KEY stands for the key.
"""
from __future__ import annotations

import os
import sqlite3
import sys
import urllib.error
import urllib.request
from contextlib import closing
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer


class Notes(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        body = self.rfile.read(int(self.headers["Content-Length"] or 0))
        _, is_passed, path = self.path.partition("/sidecar/")
        status, text = self.pass_on(path, body) if is_passed else self.note(body)
        self.send_response(status)
        self.send_header("Content-Length", str(len(text)))
        self.end_headers()
        self.wfile.write(text)

    do_POST = do_PUT = do_DELETE = do_GET

    def note(self, body: bytes) -> tuple[int, bytes]:
        if not self.path.startswith("/t/"):
            return 200, b"healthy"
        with closing(sqlite3.connect(sys.argv[2].replace("KEY", self.path.split("/")[2]))) as db, db:
            db.execute("CREATE TABLE IF NOT EXISTS note (text)")
            if body:
                db.execute("INSERT INTO note VALUES (?)", [body.decode()])
            return 200, " ".join(text for text, in db.execute("SELECT text FROM note")).encode()

    def pass_on(self, path: str, body: bytes) -> tuple[int, bytes]:
        request = urllib.request.Request(f"{os.environ['STEAD_SIDECAR']}/{path}", body or None, method=self.command)
        try:
            with urllib.request.urlopen(request, timeout=60) as response:
                return response.status, response.read()
        except urllib.error.HTTPError as error:
            return error.code, error.read()

    def log_message(self, format: str, *args: object) -> None:
        pass


ThreadingHTTPServer(("127.0.0.1", int(sys.argv[1])), Notes).serve_forever()
