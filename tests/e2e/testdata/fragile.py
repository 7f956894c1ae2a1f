"""A service without state that requests can harm: python3 fragile.py PORT DIRECTORY

/crash ends it, /freeze stops it, and /wait responds when DIRECTORY has a file "go". Each of them leaves a line in DIRECTORY/requests.
All other paths respond at once, so it also serves as a service with hooks.
"""
import os
import signal
import sys
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

directory = sys.argv[2]


class Fragile(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def respond(self) -> None:
        self.rfile.read(int(self.headers.get("Content-Length", 0)))
        if self.path in ("/crash", "/freeze", "/wait"):
            with open(f"{directory}/requests", "a") as requests:
                requests.write(self.path + "\n")
        if self.path == "/crash":
            os._exit(1)
        if self.path == "/freeze":
            os.kill(os.getpid(), signal.SIGSTOP)
        while self.path == "/freeze" or self.path == "/wait" and not os.path.exists(f"{directory}/go"):
            time.sleep(0.02)
        self.send_response(200)
        self.send_header("Content-Length", "0")
        self.end_headers()

    do_GET = do_POST = do_PUT = do_DELETE = respond

    def log_message(self, *_: object) -> None:
        pass


ThreadingHTTPServer(("127.0.0.1", int(sys.argv[1])), Fragile).serve_forever()
