"""A program for one tenant that streams uploads into files. Its arguments are port and directory."""

import hashlib
import mmap
import os
import sys
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

uploading: dict[str, int] = {}  # descriptors, by path
mappings: dict[str, mmap.mmap] = {}
deleted: set[str] = set()  # paths
deleting = threading.Lock()


class Handler(BaseHTTPRequestHandler):
    def respond(self, status: int, text: str = "") -> None:
        self.send_response(status)
        self.send_header("Content-Length", str(len(text)))
        self.end_headers()
        self.wfile.write(text.encode())

    def do_PUT(self) -> None:
        left = int(self.headers["Content-Length"])
        try:
            with open("." + self.path, "w+b", buffering=0) as file:
                uploading[self.path] = file.fileno()
                if self.path == "/mapped":
                    file.truncate(5)
                    mappings[self.path] = mmap.mmap(file.fileno(), 5)
                while left and (part := self.rfile.read(min(left, 1 << 16))):
                    left -= len(part)
                    while part:
                        part = part[file.write(part):]
        except OSError as error:
            return self.respond(500, str(error))
        self.respond(400 if left else 200)

    def do_PATCH(self) -> None:
        """Overwrites the beginning of an upload, by the upload's own descriptor or mapping."""
        title = self.rfile.read(5)
        if self.path in mappings:
            mappings[self.path][:] = title
        else:
            os.pwrite(uploading[self.path], title, 0)
        self.respond(200)

    def do_GET(self) -> None:
        """Responds with the first five bytes and the digest."""
        if not os.path.exists("." + self.path):
            return self.respond(404)
        with open("." + self.path, "rb") as file:
            content = file.read()
        self.respond(200, content[:5].hex() + " " + hashlib.sha256(content).hexdigest())

    def do_DELETE(self) -> None:
        """A test repeats a request that takes long. It fails for a missing file that this process has not deleted."""
        with deleting:
            if self.path not in deleted:
                os.remove("." + self.path)
                deleted.add(self.path)
        self.respond(200)

    def log_message(self, format: str, *args: object) -> None:
        pass


os.chdir(sys.argv[2])
ThreadingHTTPServer(("127.0.0.1", int(sys.argv[1])), Handler).serve_forever()
