"""One to-do list, in a text file: python3 app.py PORT DIRECTORY

POST adds the body as a line. GET and POST return the whole list. The program knows nothing of tenants, or of Stead.
"""
import sys
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path

port, todo = int(sys.argv[1]), Path(sys.argv[2], "todo.txt")


class App(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        lines = todo.read_bytes() if todo.exists() else b""
        self.send_response(200)
        self.send_header("Content-Length", str(len(lines)))
        self.end_headers()
        self.wfile.write(lines)

    def do_POST(self) -> None:
        line = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        with todo.open("ab") as file:
            file.write(line + b"\n")
        self.do_GET()


HTTPServer(("127.0.0.1", port), App).serve_forever()
