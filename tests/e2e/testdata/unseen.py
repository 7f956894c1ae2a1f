"""A service with a database for each key, which can also write it unseen: unseen.py PORT DIRECTORY.

POST /sql runs the body, and returns the rows of its last statement. POST /hide replaces a word in the file by another, as in
"before after!". Beside a log that has frames, that looks like a checkpoint.
"""
import json
import os
import sqlite3
import sys
from http.server import BaseHTTPRequestHandler, HTTPServer

connections: dict[str, sqlite3.Connection] = {}
files: dict[str, int] = {}  # they stay open: a close would be seen, and would end SQLite's locks


class Handler(BaseHTTPRequestHandler):
    def do_POST(self) -> None:
        path = f"{sys.argv[2]}/{self.headers['X-Shard-Key']}.db"
        body = self.rfile.read(int(self.headers["Content-Length"]))
        if path not in connections:
            connections[path] = sqlite3.connect(path, isolation_level=None, timeout=30)
            files[path] = os.open(path, os.O_RDWR)
        if self.path == "/hide":
            old, new = body.split()
            content = os.pread(files[path], 1 << 26, 0)
            if new not in content:  # the request may be a repetition
                os.pwrite(files[path], new, content.index(old))
            body = b"pragma shrink_memory"
        rows = [connections[path].execute(statement).fetchall() for statement in body.decode().split(";")][-1]
        self.send_response(200)
        self.end_headers()
        self.wfile.write(json.dumps(rows).encode())

    def log_message(self, format: str, *args: object) -> None:
        pass


HTTPServer(("127.0.0.1", int(sys.argv[1])), Handler).serve_forever()
