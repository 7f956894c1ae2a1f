"""What habits are made of: one database during one request, and the connections that outlive requests."""
import contextlib, functools, glob, hashlib, os, random, sqlite3, subprocess, sys, uuid
from dataclasses import dataclass, replace
from typing import Any, ContextManager, Iterator
from urllib.parse import quote

SCHEMA = "CREATE TABLE IF NOT EXISTS {}.note (id INTEGER PRIMARY KEY, tag TEXT, pad BLOB)"
FILES = ["main", "main-new", "two words.db-wal"]  # of a key, if the pattern has a *
BUSY_SECONDS = 30

# By path, then by purpose. No response depends on them, so a process that has just started gives the same ones.
kept: dict[str, dict[str, sqlite3.Connection]] = {}


@dataclass
class Database:
    """A database of a key. n varies what a habit does, and tag marks the rows that it writes."""
    pattern: str
    outside: str  # a directory that the pattern does not cover
    key: str
    file: int = 0
    n: int = 0
    tag: str = ""
    new_key: str = ""  # a key that has no database
    request: int = 0  # which of its habit's requests this is
    elsewhere: str = ""  # replaces the path of the pattern

    @functools.cached_property
    def dice(self) -> random.Random:
        """Has other numbers for each request, and the same ones in both twins."""
        return random.Random(f"{self.tag} {self.n} {self.request}")

    @property
    def path(self) -> str:
        return self.elsewhere or self.pattern.replace("*", FILES[self.file % len(FILES)]).replace("{key}", self.key)

    @property
    def has_directory(self) -> bool:
        return "*" in self.pattern

    def at(self, path: str) -> "Database":
        return replace(self, elsewhere=path)

    def of_new_key(self) -> "Database":
        other = replace(self, key=self.new_key)
        os.makedirs(os.path.dirname(other.path), exist_ok=True)
        return other

    def scratch(self) -> "Database":
        """Returns a new database outside of the pattern's directory."""
        return self.at(f"{self.outside}/{uuid.uuid4().hex}.db")

    def temporary(self) -> "Database":
        """Returns a new database beside this one or outside, which the habit must rename or delete."""
        os.makedirs(os.path.dirname(self.path), exist_ok=True)
        return self.at(self.path + ".tmp") if self.n % 2 else self.scratch()

    def sibling(self) -> "Database":
        """Returns another database of the key, or one outside if keys have only one."""
        return replace(self, file=self.file + 1) if self.has_directory else self.scratch()

    def all_of_key(self) -> list["Database"]:
        found = glob.glob(glob.escape(self.pattern).replace("[*]", "*").replace("{key}", glob.escape(self.key)))
        return [self.at(path) for path in sorted(found)]

    def pick(self, *choices: Any) -> Any:
        return random.Random(f"{self.n} {choices}").choice(choices)

    def connect(self, *pragmas: str, options: str = "") -> sqlite3.Connection:
        self.release("exclusive")
        os.makedirs(os.path.dirname(self.path), exist_ok=True)
        db = sqlite3.connect(f"file:{quote(self.path)}?{options}", BUSY_SECONDS, isolation_level=None, check_same_thread=False, uri=True)
        for pragma in pragmas:
            db.execute("PRAGMA " + pragma).fetchall()
        return db

    @contextlib.contextmanager
    def open(self, *pragmas: str, options: str = "") -> Iterator[sqlite3.Connection]:
        with contextlib.closing(self.connect(*pragmas, options=options)) as db:
            yield db

    def keep(self, purpose: str, *pragmas: str) -> sqlite3.Connection:
        """Returns a connection that stays open."""
        if purpose != "exclusive":
            self.release("exclusive")
        if not self.keeps(purpose):
            self.adopt(purpose, self.connect(*pragmas))
        return kept[self.path][purpose]

    def adopt(self, purpose: str, db: sqlite3.Connection) -> None:
        kept.setdefault(self.path, {})[purpose] = db

    def keeps(self, purpose: str) -> bool:
        return purpose in kept.get(self.path, {})

    def release(self, *purposes: str) -> None:
        """Closes the connections that were kept for these purposes, by default all."""
        connections = kept.get(self.path, {})
        for purpose in purposes or list(connections):
            if purpose in connections:
                connections.pop(purpose).close()

    def closed(self) -> "Database":
        """Closes all connections and lets SQLite complete the file. After that it is safe to copy or to replace."""
        self.release()
        if any(os.path.exists(os.path.realpath(self.path) + suffix) for suffix in ("-wal", "-journal")):
            with self.open("schema_version"):
                pass
        return self

    def insert(self, db: sqlite3.Connection, rows: int = 1, size: int = 0, schema: str = "main") -> list[Any]:
        """Adds rows, in one transaction, and returns a summary of the table."""
        pads = random.Random(self.n)
        db.execute("SAVEPOINT rows")
        db.execute(SCHEMA.format(schema))
        values = ((self.tag, pads.randbytes(size or self.pick(10, 300, 9000))) for _ in range(rows))
        db.executemany(f"INSERT INTO {schema}.note (tag, pad) VALUES (?, ?)", values)
        db.execute("RELEASE rows")
        return summary(db, schema)

    def write(self, *pragmas: str, rows: int = 1, size: int = 0, options: str = "") -> list[Any]:
        """Opens a connection, adds rows, and closes it."""
        with self.open(*pragmas, options=options) as db:
            return self.insert(db, rows, size)

    def complete(self) -> "Database":
        """Adds a row, so that the file exists, and closes all connections."""
        self.write()
        return self.closed()

    def remove(self) -> None:
        self.release()
        for suffix in ("", "-journal", "-wal", "-shm"):
            with contextlib.suppress(FileNotFoundError):
                os.remove(self.path + suffix)

    def crash(self, script: str) -> None:
        """Runs SQL in a process that ends without closing its connection."""
        program = "import os, sqlite3, sys; db = sqlite3.connect(sys.argv[1], 30); db.executescript(sys.argv[2]); os._exit(0)"
        subprocess.run([sys.executable, "-S", "-c", program, self.path, script], check=True)

    def reader(self) -> ContextManager[sqlite3.Connection]:
        """Returns a new connection, unless the steady one of journals.py locks all others out."""
        is_locked = self.keeps("steady") and self.keep("steady").execute("PRAGMA locking_mode").fetchall() == [("exclusive",)]
        return contextlib.nullcontext(self.keep("steady")) if is_locked else self.open()

    def contents(self) -> dict[str, Any]:
        """Returns all that must be equal in the twins, or nothing if the database is empty."""
        with self.reader() as db:
            schema = db.execute("SELECT type, name, sql FROM sqlite_schema ORDER BY name").fetchall()
            if not schema:
                return {}
            found = {name: db.execute("PRAGMA " + name).fetchall()[0][0]
                     for name in ("integrity_check", "page_size", "auto_vacuum", "user_version")}
            found["schema"] = digest(iter(schema))
            found["tables"] = {name: digest(db.execute(f"SELECT * FROM {name} ORDER BY 1")) for kind, name, _ in schema if kind == "table"}
            found["notes"] = summary(db)
            return found


def summary(db: sqlite3.Connection, schema: str = "main") -> list[Any]:
    """Returns how many rows each request has left."""
    if not db.execute(f"SELECT 1 FROM {schema}.sqlite_schema WHERE name = 'note'").fetchall():
        return []
    rows = db.execute(f"SELECT tag, count(*) FROM {schema}.note GROUP BY tag ORDER BY min(id)")
    return [f"{tag.rpartition('/')[2]}*{count}" for tag, count in rows]


def digest(rows: Iterator[tuple[Any, ...]]) -> str:
    hashed = hashlib.sha256()
    for row in rows:
        for value in row:
            hashed.update(value if isinstance(value, bytes) else repr(value).encode())
    return hashed.hexdigest()[:12]
