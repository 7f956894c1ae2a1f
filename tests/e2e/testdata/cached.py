"""A counter for each key, in memory in front of its SQLite file. The service ignores Stead-State.

POST /add writes through to the file. POST /later changes only the memory. At SIGTERM the service saves all counters.
"""
import os
import signal
import sqlite3
import sys
import threading
from contextlib import closing
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

counters: dict[str, int] = {}
lock = threading.Lock()


def connect(key: str) -> sqlite3.Connection:
    db = sqlite3.connect(f"{sys.argv[2]}/{key}.db")
    db.execute("CREATE TABLE IF NOT EXISTS counter (id PRIMARY KEY, value)")
    return db


def load(key: str) -> int:
    with closing(connect(key)) as db:
        return int(db.execute("SELECT total(value) FROM counter").fetchone()[0])


def save(key: str) -> None:
    with closing(connect(key)) as db, db:
        db.execute("REPLACE INTO counter VALUES (1, ?)", [counters[key]])


class Counter(BaseHTTPRequestHandler):
    def do_POST(self) -> None:
        key = self.headers["X-Shard-Key"]
        with lock:
            if key not in counters:
                counters[key] = load(key)
            if self.path in ("/add", "/later"):
                counters[key] += 1
            if self.path == "/add":
                save(key)
            body = f"{load(key) if self.path == '/stored' else counters[key]}".encode()
        self.send_response(200)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_: object) -> None:
        pass


def stop(*_: object) -> None:
    with lock:
        for key in counters:
            save(key)
        os._exit(0)


signal.signal(signal.SIGTERM, stop)
ThreadingHTTPServer(("127.0.0.1", int(sys.argv[1])), Counter).serve_forever()
