"""A list of words for each key, which is kept in several parts at once.

    python3 tenantparts.py PORT DIR PART...

Parts: `db` is DIR/KEY.db; `dbs` is DIR/KEY/a.db and b.db; `files` is DIR/KEY/files/; `memory`; `cache` is a copy that is never read again.
Connections stay open, and create their tables only when they are opened. Keys that begin with `j` have a rollback journal and larger pages.

POST /add appends its body, and GET / does not. Both respond with the words, or with 409 if the parts differ.
POST /fill adds so many megabytes.
"""
from __future__ import annotations

import os
import sqlite3
import sys
import threading
import time
import urllib.request
from collections import defaultdict
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

root, parts = Path(sys.argv[2]), sys.argv[3:]
locks: dict[str, threading.Lock] = defaultdict(threading.Lock)
connections: dict[Path, sqlite3.Connection] = {}
cache: dict[str, list[str]] = {}
memory: dict[str, tuple[int, bytes]] = {}


def databases(key: str) -> list[sqlite3.Connection]:
    home = root if "STEAD_KEY" in os.environ else root / key
    paths = [root / f"{key}.db"] if "db" in parts else [home / "a.db", home / "b.db"] if "dbs" in parts else []
    for path in paths:
        if path not in connections:
            path.parent.mkdir(exist_ok=True)
            db = sqlite3.connect(path, check_same_thread=False, isolation_level=None, timeout=30)
            db.execute("PRAGMA page_size=8192" if key[0] == "j" else "PRAGMA journal_mode=WAL")
            db.executescript("PRAGMA synchronous=OFF; CREATE TABLE IF NOT EXISTS word (text); CREATE TABLE IF NOT EXISTS fill (data)")
            connections[path] = db
    return [connections[path] for path in paths]


class App(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def log_message(self, format: str, *args: object) -> None:
        pass

    def respond(self, status: int, body: str = "", record: bytes = b"") -> None:
        self.send_response(status)
        if record:
            self.send_header("Stead-Record-Length", str(len(record)))
        self.send_header("Content-Length", str(len(record + body.encode())))
        self.end_headers()
        self.wfile.write(record + body.encode())

    def load(self, key: str) -> bytes:
        if memory.get(key, (0,))[0] != int(self.headers["Stead-State"]):
            headers = {"Stead-Key": key, "Stead-State": self.headers["Stead-State"]}
            with urllib.request.urlopen(urllib.request.Request(os.environ["STEAD_SIDECAR"] + "/state", headers=headers)) as response:
                memory[key] = int(response.headers["Stead-State"]), response.read()
        return memory[key][1]

    def words(self, key: str, word: str) -> None:
        lists, record = [], b""
        for db in databases(key):
            if word:
                db.execute("INSERT INTO word VALUES (?)", [word])
            lists.append([text for text, in db.execute("SELECT text FROM word")])
        if "cache" in parts:
            cache[key] = cache[key] + word.split() if key in cache else lists[0]
            lists.append(cache[key])
        if "files" in parts:
            files = (root if "STEAD_KEY" in os.environ else root / key) / "files"
            files.mkdir(exist_ok=True)
            if word:
                (files / f"{len(os.listdir(files)):06}").write_text(word)
            lists.append([path.read_text() for path in sorted(files.iterdir())])
        if "memory" in parts:
            record = word.encode() + b" " if word else b""
            state = self.load(key) + record
            memory[key] = memory[key][0], state
            lists.append(state.decode().split())
        same = all(one == lists[0] for one in lists)
        self.respond(200 if same else 409, " ".join(lists[0]) if same else repr(lists), record)

    def events(self) -> None:
        self.send_response(200)
        self.send_header("Content-Type", "text/event-stream")
        self.end_headers()
        self.wfile.write(b"data: open\n\n")
        self.rfile.read()

    def do_GET(self) -> None:
        key, body = self.headers["Stead-Key"], self.rfile.read(int(self.headers.get("Content-Length") or 0))
        if self.path == "/health":
            return self.respond(200, " ".join(f"{key}={state.decode()};" for key, (_, state) in list(memory.items())))
        if self.path == "/events":
            return self.events()
        if self.path == "/slow":  # the body names a file that says that the request has arrived
            Path(body.decode()).touch()
            time.sleep(0.5)
            body = b"slow"
        with locks[key]:
            try:
                if self.path == "/.stead/apply":
                    memory[key] = int(self.headers["Stead-State"]), body if self.headers["Stead-State-Length"] else memory[key][1] + body
                    self.respond(204)
                elif self.path == "/fill":
                    databases(key)[0].execute("INSERT INTO fill VALUES (randomblob(?))", [int(body) << 20])
                    self.respond(204)
                else:
                    self.words(key, body.decode())
            except sqlite3.Error as error:
                self.respond(500, str(error))

    do_POST = do_GET


class Server(ThreadingHTTPServer):
    request_queue_size = 128

    def handle_error(self, *args: object) -> None:
        if not isinstance(sys.exc_info()[1], ConnectionError):
            super().handle_error(*args)


Server(("127.0.0.1", int(sys.argv[1])), App).serve_forever()
