"""A program for one tenant that evaluates the body of each request as Python. It listens on the port or socket in its argument."""
import http.server
import importlib
import socketserver
import sys

MODULES = "ctypes glob mmap multiprocessing odd os socket subprocess threading time"
NAMES: dict[str, object] = {name: importlib.import_module(name) for name in MODULES.split()}
NAMES["kept"] = []


class Handler(http.server.BaseHTTPRequestHandler):
    def do_POST(self) -> None:
        try:
            status, result = 200, eval(self.rfile.read(int(self.headers["Content-Length"])), NAMES)
        except OSError as error:
            status, result = 409, error
        text = str(result).encode()
        self.send_response(status)
        self.send_header("Content-Length", str(len(text)))
        self.end_headers()
        self.wfile.write(text)

    def log_message(self, format: str, *args: object) -> None:
        pass


if sys.argv[1].isdigit():
    http.server.ThreadingHTTPServer(("127.0.0.1", int(sys.argv[1])), Handler).serve_forever()
socketserver.ThreadingUnixStreamServer(sys.argv[1], Handler).serve_forever()
