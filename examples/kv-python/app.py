"""A key-value server with one SQLite file, which knows nothing of Stead: python3 app.py PORT DIRECTORY

PUT /kv/{key} stores the body, and GET /kv/{key} returns it.
"""
import os, sqlite3, sys, threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import unquote

port, directory = int(sys.argv[1]), sys.argv[2]
os.makedirs(directory, exist_ok=True)
db = sqlite3.connect(f"{directory}/kv.db", check_same_thread=False)
db.execute("CREATE TABLE IF NOT EXISTS kv (key TEXT PRIMARY KEY, value BLOB)")
lock = threading.Lock()


class App(BaseHTTPRequestHandler):
    protocol_version, disable_nagle_algorithm = "HTTP/1.1", True

    def handle_request(self) -> None:
        key = unquote(os.path.basename(self.path))
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        with lock, db:  # commits
            if self.command == "PUT":
                db.execute("REPLACE INTO kv VALUES (?, ?)", [key, body])
            row = db.execute("SELECT value FROM kv WHERE key = ?", [key]).fetchone()
        content = (row[0] if row else b"no such key") + b"\n"
        self.send_response(200 if row else 404)
        self.send_header("Content-Length", str(len(content)))
        self.end_headers()
        self.wfile.write(content)

    do_GET = do_PUT = handle_request


ThreadingHTTPServer(("127.0.0.1", port), App).serve_forever()
