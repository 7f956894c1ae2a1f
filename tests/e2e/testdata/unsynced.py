"""A service whose keys name their settings, as in "WAL-OFF-1". POST adds a row, GET checks the database and lists its rows."""
import json
import os
import sqlite3
import sys
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

connections: dict[str, sqlite3.Connection] = {}  # the test sends one request of a key at a time


class Handler(BaseHTTPRequestHandler):
    def database(self) -> sqlite3.Connection:
        key = self.path[1:]
        if key not in connections:
            journal, synchronous, _ = key.split("-")
            db = sqlite3.connect(f"{sys.argv[2]}/{key}.db", check_same_thread=False, isolation_level=None)
            db.execute(f"PRAGMA journal_mode={journal}")
            db.execute(f"PRAGMA synchronous={synchronous}")
            db.execute("PRAGMA wal_autocheckpoint=20")
            db.execute("CREATE TABLE IF NOT EXISTS row (number INTEGER PRIMARY KEY, filling)")
            connections[key] = db
        return connections[key]

    def do_POST(self) -> None:
        number, size = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        self.database().execute("INSERT INTO row VALUES (?, randomblob(?))", [number, size])
        self.respond(None)

    def do_GET(self) -> None:
        db = self.database()
        self.respond({"check": db.execute("PRAGMA integrity_check").fetchone()[0],
                      "rows": [number for number, in db.execute("SELECT number FROM row ORDER BY number")]})

    def respond(self, value: object) -> None:
        self.send_response(200)
        self.end_headers()
        self.wfile.write(json.dumps(value).encode())

    def log_message(self, format: str, *args: object) -> None:
        pass


os.makedirs(sys.argv[2], exist_ok=True)
ThreadingHTTPServer(("127.0.0.1", int(sys.argv[1])), Handler).serve_forever()
