"""A service for TestErase. PUT /kv/KEY.NAME stores a value of a key, and GET reads it.

    erased.py sqlite PORT DIRECTORY   a database for each key, which stays open, and a copy of each value in files/KEY/
    erased.py per-key PORT DIRECTORY  the same for one key
    erased.py memory PORT
"""
import json, os, sqlite3, sys, urllib.request
from http.server import BaseHTTPRequestHandler, HTTPServer

mode, port, directory = (sys.argv[1:] + [""])[:3]
connections = {}


def database(key):
    if key not in connections:
        connections[key] = sqlite3.connect(os.path.join(directory, key + ".db"), isolation_level=None)
        connections[key].execute("PRAGMA secure_delete=OFF")
        connections[key].execute("PRAGMA journal_mode=WAL")
    connections[key].execute("CREATE TABLE IF NOT EXISTS t (name PRIMARY KEY, value)")
    return connections[key]


def state(key):
    request = urllib.request.Request(os.environ["STEAD_SIDECAR"] + "/state", headers={"Stead-Key": key})
    return json.loads(urllib.request.urlopen(request).read() or "{}")


class App(BaseHTTPRequestHandler):
    def do_GET(self):
        if not self.path.startswith("/kv/"):
            return self.respond(b"")
        key, name = self.path.removeprefix("/kv/").split(".")
        if mode == "memory":
            return self.respond(state(key).get(name, "").encode())
        row = database(key).execute("SELECT value FROM t WHERE name = ?", [name]).fetchone()
        self.respond(row[0].encode() if row else b"")

    def do_PUT(self):
        key, name = self.path.removeprefix("/kv/").split(".")
        value = self.rfile.read(int(self.headers["Content-Length"])).decode()
        if mode == "memory":
            return self.respond(b"", json.dumps({**state(key), name: value}).encode())
        os.makedirs(os.path.join(directory, "files", key), exist_ok=True)
        with open(os.path.join(directory, "files", key, name), "w") as file:
            file.write(value)
        database(key).execute("REPLACE INTO t VALUES (?, ?)", [name, value])
        self.respond(b"")

    def respond(self, body, state=b""):
        self.send_response(200)
        if state:
            self.send_header("Stead-State-Length", str(len(state)))
        self.send_header("Content-Length", str(len(state + body)))
        self.end_headers()
        self.wfile.write(state + body)

    def log_message(self, *_):
        pass


HTTPServer(("127.0.0.1", int(port)), App).serve_forever()
