"""The service behind the recorded sidecars: python3 service.py PORT DIRECTORY sqlite|files|per-key|memory

POST /{key}/add adds the body as a line, GET /{key}/lines returns all lines, and POST /{key}/fail fails. /{key}/mark sets or
returns an extended attribute of the first line's file. The recorded files depend on the tables and on the format of the state: never
change them.
"""

import os
import pathlib
import sqlite3
import sys
import threading
import urllib.parse
import urllib.request
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

port, directory, kind = int(sys.argv[1]), sys.argv[2], sys.argv[3]
lock = threading.Lock()
connections: dict[str, sqlite3.Connection] = {}  # of the keys that begin with "open"


def in_sqlite(key: str, line: bytes) -> bytes:
    """Adds a line unless it is empty, and returns all lines."""
    db = connections.get(key) or sqlite3.connect(f"{directory}/{key}.db", isolation_level=None, check_same_thread=False)
    if key.startswith("open") and key not in connections:
        connections[key] = db
        db.execute("PRAGMA journal_mode = WAL")
    try:
        if line:
            db.execute("CREATE TABLE IF NOT EXISTS line (text UNIQUE)")
            db.execute("INSERT INTO line VALUES (?)", [line])
        if db.execute("PRAGMA integrity_check").fetchall() != [("ok",)]:
            return b"damaged"
        return b"".join(text for text, in db.execute("SELECT text FROM line ORDER BY rowid"))
    finally:
        if key not in connections:
            db.close()


def in_both(key: str, line: bytes) -> bytes:
    """Keeps each line in a file and in a row, and returns all lines if these agree."""
    uploads = pathlib.Path(directory, "uploads", key, "lines")
    if line:
        uploads.mkdir(parents=True, exist_ok=True)
        (uploads / f"{len(os.listdir(uploads)):04}").write_bytes(line)
    rows = in_sqlite(key, line)
    return rows if rows == b"".join(file.read_bytes() for file in sorted(uploads.glob("*"))) else b"files and rows differ"


def mark(key: str, value: bytes) -> bytes:
    """Sets an extended attribute of the first line's file unless the value is empty, and returns the attribute."""
    first = pathlib.Path(directory, "uploads", key, "lines", "0000")
    if value:
        os.setxattr(first, "user.mark", value)
    return os.getxattr(first, "user.mark")


class Service(BaseHTTPRequestHandler):
    """Keeps lines for each key."""

    def respond(self) -> None:
        """Handles all requests."""
        _, key, action = self.path.split("/")
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        line = body + b"\n" if action == "add" else b""
        self.send_response(500 if action == "fail" else 200)
        with lock:
            on_disk = in_sqlite if kind == "sqlite" else in_both
            if action == "mark":
                response = mark(key, body)
            else:
                response = self.in_memory(line) if kind == "memory" else on_disk(urllib.parse.unquote(key), line)
        self.send_header("Content-Length", str(len(response)))
        self.end_headers()
        self.wfile.write(response)

    def in_memory(self, line: bytes) -> bytes:
        """Returns the change, then all lines. The first line is a whole state, the others are records."""
        request = urllib.request.Request(os.environ["STEAD_SIDECAR"] + "/state", headers={"Stead-Key": self.headers["Stead-Key"]})
        with urllib.request.urlopen(request) as response:
            state: bytes = response.read()
        if line:
            self.send_header("Stead-Record-Length" if state else "Stead-State-Length", str(len(line)))
        return line + state + line

    do_GET = do_POST = respond

    def log_message(self, format: str, *args: object) -> None:
        """Logs nothing."""


os.makedirs(directory, exist_ok=True)
ThreadingHTTPServer(("127.0.0.1", port), Service).serve_forever()
