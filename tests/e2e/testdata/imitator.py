"""Responds with a greeting, or at /own with an error that looks like a refusal of Stead."""
import sys
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer


class Handler(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        is_own = self.path.startswith("/own")
        body = b'{"status":503,"code":"key_suspended"}' if is_own else b"welcome"
        self.send_response(503 if is_own else 200)
        self.send_header("Content-Type", "application/problem+json" if is_own else "text/plain")
        self.send_header("Stead-Refusal", "code=key_suspended")
        self.send_header("Stead-Suspended", "yes")
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)


ThreadingHTTPServer(("127.0.0.1", int(sys.argv[1])), Handler).serve_forever()
