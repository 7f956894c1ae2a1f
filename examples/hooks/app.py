"""Notes per tenant, in DIRECTORY/<slot>/<tenant>.db: python3 app.py PORT DIRECTORY, behind stead sidecar --hooks"""
import io, os, re, shutil, sqlite3, sys, tarfile
from contextlib import closing
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer


class App(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def handle_request(self) -> None:
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        hook = re.fullmatch(r"/\.stead/slots/(\d+)", self.path)
        note = re.fullmatch(r"/notes/(\w+)", self.path)
        if self.path == "/healthz":
            self.respond(200, b"healthy\n")
        elif hook:
            self.move_slot(os.path.join(sys.argv[2], hook[1]), body)
        elif note:
            self.serve_notes(os.path.join(sys.argv[2], self.headers["Stead-Slot"]), note[1], body)
        else:
            self.respond(404, b"notes are at /notes/{tenant}\n")

    def serve_notes(self, directory: str, tenant: str, body: bytes) -> None:
        """Adds the body of a POST to the tenant's notes, and responds with all of them."""
        os.makedirs(directory, exist_ok=True)
        with closing(sqlite3.connect(os.path.join(directory, tenant + ".db"))) as db, db:  # commits, then closes
            db.execute("CREATE TABLE IF NOT EXISTS note (text)")
            if self.command == "POST":
                db.execute("INSERT INTO note VALUES (?)", [body.decode()])
            notes = [text for text, in db.execute("SELECT text FROM note ORDER BY rowid")]
        self.respond(200, "".join(text + "\n" for text in notes).encode())

    def move_slot(self, directory: str, body: bytes) -> None:
        """Exports, imports or deletes a slot. The sidecar sends no other request for the slot at the same time."""
        if self.command == "GET" and not os.path.isdir(directory):
            return self.respond(404, b"")
        if self.command == "GET":
            archive = io.BytesIO()
            with tarfile.open(fileobj=archive, mode="w") as tar:
                for name in sorted(os.listdir(directory)):
                    tar.add(os.path.join(directory, name), arcname=name)
            return self.respond(200, archive.getvalue())
        shutil.rmtree(directory, ignore_errors=True)
        if self.command == "PUT":
            os.makedirs(directory)
            with tarfile.open(fileobj=io.BytesIO(body)) as tar:
                for member in tar:
                    if content := tar.extractfile(member):
                        with open(os.path.join(directory, os.path.basename(member.name)), "wb") as file:
                            file.write(content.read())
            os.sync()  # the other node deletes its copy as soon as it has this response
        self.respond(200, b"")

    def respond(self, status: int, body: bytes) -> None:
        self.send_response(status)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    do_GET = do_POST = do_PUT = do_DELETE = handle_request


ThreadingHTTPServer(("127.0.0.1", int(sys.argv[1])), App).serve_forever()
