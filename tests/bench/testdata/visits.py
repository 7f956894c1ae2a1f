"""Visits of each tenant, in an SQLite database per tenant: python3 visits.py PORT DIRECTORY

POST /visits/{tenant} adds one, GET returns how many there are, and PUT makes the database 32 MB larger. Each thread keeps its
connections open, except those of tenants whose name begins with "closed": each of their requests opens the database and closes it.
"""
import os, sqlite3, sys, threading
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Iterator

port, directory = int(sys.argv[1]), sys.argv[2]
local = threading.local()


@contextmanager
def database(tenant: str) -> Iterator[sqlite3.Connection]:
    opened = local.__dict__.setdefault("opened", {})
    if tenant not in opened:
        opened[tenant] = sqlite3.connect(f"{directory}/{tenant}.db", timeout=30)
        opened[tenant].execute("CREATE TABLE IF NOT EXISTS visit (id INTEGER PRIMARY KEY, at TEXT)")
    with opened[tenant] as db:  # commits
        yield db
    if tenant.startswith("closed"):
        opened.pop(tenant).close()


class App(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def handle_request(self) -> None:
        with database(os.path.basename(self.path)) as db:
            if self.command == "POST":
                db.execute("INSERT INTO visit (at) VALUES (datetime())")
            if self.command == "PUT":
                db.execute("CREATE TABLE IF NOT EXISTS photo (bytes BLOB)")
                db.executemany("INSERT INTO photo VALUES (randomblob(100000))", [()] * 320)
            count = str(db.execute("SELECT max(id) FROM visit").fetchone()[0]).encode()
        self.send_response(200)
        self.send_header("Content-Length", str(len(count)))
        self.end_headers()
        self.wfile.write(count)

    def log_message(self, format: str, *args: object) -> None:
        pass

    do_GET = do_POST = do_PUT = handle_request


os.makedirs(directory, exist_ok=True)
ThreadingHTTPServer.request_queue_size = 128  # with the default of 5, a connection can wait a second for its next attempt
ThreadingHTTPServer(("127.0.0.1", port), App).serve_forever()
