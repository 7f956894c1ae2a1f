"""The server of examples/kv-python, with the file that Stead-Key names: python3 grouped.py PORT DIRECTORY"""
import os, sqlite3, sys
from contextlib import closing
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer


class App(BaseHTTPRequestHandler):
    def handle_request(self) -> None:
        if "Stead-Key" not in self.headers:  # the health check
            self.send_response(200)
            return self.end_headers()
        key = os.path.basename(self.path)
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        with closing(sqlite3.connect(f"{sys.argv[2]}/{self.headers['Stead-Key']}.db")) as db, db:  # commits, then closes
            db.execute("CREATE TABLE IF NOT EXISTS kv (key TEXT PRIMARY KEY, value BLOB)")
            if self.command == "PUT":
                db.execute("REPLACE INTO kv VALUES (?, ?)", [key, body])
            row = db.execute("SELECT value FROM kv WHERE key = ?", [key]).fetchone()
        self.send_response(200 if row else 404)
        self.end_headers()
        self.wfile.write(row[0] if row else b"no such key")

    do_GET = do_PUT = handle_request


ThreadingHTTPServer(("127.0.0.1", int(sys.argv[1])), App).serve_forever()
