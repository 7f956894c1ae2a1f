"""A key-value store in SQLite, with a database for each key: python3 service.py ADDRESS PORT DIRECTORY

It has the requests of `stead node` that the load sends, each of them one transaction, and knows nothing of Stead. Now and then
it does beside that what other services do with their databases.
"""
import os, queue, random, sqlite3, sys, threading, uuid, zlib
from collections.abc import Iterator
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

address, port, directory = sys.argv[1], int(sys.argv[2]), sys.argv[3]
CONNECTIONS = 4  # of each database
BESIDE = 0.05  # share of requests that do something beside their task
UNLINK = 0.3  # share of deletes that delete the file, of keys whose connections do not stay open on other nodes


class Pool:
    """Connections to the database of a key. Half of the pools keep them open between requests."""

    def __init__(self, key: str) -> None:
        self.path = f"{directory}/{key}.db"
        self.keeps = zlib.crc32(key.encode()) % 2 == 0
        self.is_small = key.startswith("alarm")  # there are thousands, and nobody frees their ballast
        self.gate = threading.Lock()
        self.idle: queue.LifoQueue[sqlite3.Connection | None] = queue.LifoQueue()
        for _ in range(CONNECTIONS):
            self.idle.put(None)

    def connect(self) -> sqlite3.Connection:
        db = sqlite3.connect(self.path, timeout=20, isolation_level=None, check_same_thread=False)
        if self.is_small:
            db.execute("PRAGMA page_size = 512")
        return db

    @staticmethod
    def migrate(db: sqlite3.Connection) -> sqlite3.Connection:
        """Runs for each request: the one that has created the tables may have been undone."""
        db.execute("SELECT 1 FROM sqlite_schema").fetchall()  # reads the schema again
        db.execute("CREATE TABLE IF NOT EXISTS entry (id INTEGER PRIMARY KEY, value BLOB, tag TEXT UNIQUE)")
        db.execute("CREATE TABLE IF NOT EXISTS beside (id INTEGER PRIMARY KEY, text TEXT, filler BLOB)")
        return db

    @contextmanager
    def connection(self) -> Iterator[sqlite3.Connection]:
        with self.gate:
            db = self.idle.get()
        try:
            db = db or self.connect()
            yield self.migrate(db)
        finally:
            if db and db.in_transaction:
                db.rollback()
            if db and not self.keeps:
                db.close()
                db = None
            self.idle.put(db)

    @contextmanager
    def last_connection(self) -> Iterator[sqlite3.Connection]:
        """Waits until nobody else uses the database, and deletes its file afterwards."""
        with self.gate:
            for db in [self.idle.get() for _ in range(CONNECTIONS)]:
                if db:
                    db.close()
            try:
                db = self.connect()
                yield self.migrate(db)
                db.close()
                for suffix in "", "-wal", "-shm", "-journal":
                    if os.path.exists(self.path + suffix):
                        os.remove(self.path + suffix)
            finally:
                for _ in range(CONNECTIONS):
                    self.idle.put(None)


pools: dict[str, Pool] = {}


def do_something_beside(db: sqlite3.Connection) -> None:
    match random.randrange(7):
        case 0:
            db.execute("VACUUM")
        case 1 | 2:
            db.execute(f"PRAGMA wal_checkpoint({random.choice(['PASSIVE', 'FULL', 'RESTART', 'TRUNCATE'])})").fetchall()
        case 3:
            size_max = 1 << 20 if random.random() < 0.1 else 32 << 10  # with more large ones, two cores cannot keep an archive current
            db.execute("INSERT INTO beside (text, filler) VALUES ('large', randomblob(?))", [random.randrange(size_max)])
        case 4:
            db.execute("DELETE FROM beside")
        case 5:
            db.execute("DROP INDEX IF EXISTS by_text")
            db.execute("CREATE INDEX IF NOT EXISTS by_text ON beside (text)")  # another request may have made it
        case 6:
            db.execute("BEGIN")
            db.execute("UPDATE entry SET value = 'rolled back'")
            db.execute("INSERT INTO beside (filler) VALUES (randomblob(3000000))")  # more than the cache holds
            db.execute("ROLLBACK")


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def respond(self, status: int, tag: str = "", body: bytes = b"") -> None:
        self.send_response(status)
        if tag:
            self.send_header("ETag", tag)
        if status != 204:
            self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def handle_request(self) -> None:
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        if self.path == "/healthz":
            return self.respond(200)
        if self.path.startswith("/kv/crashing-"):  # the body names a file that counts the crashes
            with open(body, "a") as record:
                record.write("crash\n")
            os._exit(1)
        try:
            self.respond(*self.use_database(body))
        except sqlite3.Error as error:
            print("%s %s: %r" % (self.command, self.path, error), file=sys.stderr, flush=True)
            self.respond(507 if "disk" in str(error) else 500, body=str(error).encode())

    def use_database(self, body: bytes) -> tuple[int, str, bytes]:
        pool = pools.setdefault(self.path, Pool(os.path.basename(self.path)))
        unlinks = self.command == "DELETE" and not pool.keeps and random.random() < UNLINK
        with pool.last_connection() if unlinks else pool.connection() as db:
            if random.random() < BESIDE and not pool.is_small:
                do_something_beside(db)
            response = self.operate(db, body)
            if random.random() < BESIDE and not pool.is_small and self.command != "POST":
                do_something_beside(db)
        return response

    def operate(self, db: sqlite3.Connection, body: bytes) -> tuple[int, str, bytes]:
        if self.command == "POST":  # the key is no longer used
            db.execute("DELETE FROM beside")
            db.execute("VACUUM")
            return 204, "", b""
        if self.command == "GET":
            found = db.execute("SELECT tag, value FROM entry").fetchone()
            return (200, *found) if found else (404, "", b"")
        db.execute("BEGIN IMMEDIATE")
        found = db.execute("SELECT tag FROM entry").fetchone()
        if self.command == "DELETE":
            db.execute("DELETE FROM entry")
            db.execute("COMMIT")
            return 204 if found else 404, "", b""
        if self.headers.get("If-None-Match") and found or self.headers.get("If-Match", found and found[0]) != (found and found[0]):
            db.execute("ROLLBACK")
            return 412, "", b""
        tag = f'"{uuid.uuid4()}"'
        db.execute("INSERT OR REPLACE INTO entry VALUES (1, ?, ?)", [body, tag])
        db.execute("COMMIT")
        return 204 if found else 201, tag, b""

    do_GET = do_POST = do_PUT = do_DELETE = handle_request

    def log_message(self, format: str, *args: object) -> None:
        pass


class Server(ThreadingHTTPServer):
    request_queue_size = 128

    def handle_error(self, request: object, client_address: object) -> None:
        if not isinstance(sys.exception(), ConnectionError):  # the sidecar has ended, or the client has gone
            super().handle_error(request, client_address)


os.makedirs(directory, exist_ok=True)
Server((address, port), Handler).serve_forever()
