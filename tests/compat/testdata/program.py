"""The program in the recorded releases: python3 program.py PORT DIRECTORY

POST /{key}/add adds the body as a line, and prints its start. Every response begins with the key, the release and the variables, and
then has all lines.
"""

import os
import pathlib
import sys
from http.server import BaseHTTPRequestHandler, HTTPServer

lines = pathlib.Path(sys.argv[2], "lines")


class Program(BaseHTTPRequestHandler):
    """Keeps the lines of one key."""

    def respond(self) -> None:
        """Handles all requests."""
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        if self.path.endswith("/add"):
            with lines.open("ab") as file:
                file.write(body + b"\n")
            print("added a line", body.decode()[:40], flush=True)
        variables = [f"{name}={os.getenv(name, '')}" for name in ("STEAD_RELEASE", "GREETING", "PLAN", "SECRET")]
        about = " ".join([self.headers.get("Stead-Key", ""), pathlib.Path("version").read_text(), *variables])
        response = about.encode() + b"\n" + (lines.read_bytes() if lines.exists() else b"")
        self.send_response(200)
        self.send_header("Content-Length", str(len(response)))
        self.end_headers()
        self.wfile.write(response)

    do_GET = do_POST = respond

    def log_message(self, format: str, *args: object) -> None:
        """Logs nothing."""


HTTPServer(("127.0.0.1", int(sys.argv[1])), Program).serve_forever()
