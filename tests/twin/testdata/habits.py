"""What services do with SQLite files. Each habit is sound for SQLite alone, whatever came before it.

A new habit is one row in HABITS. What its function returns is the response, which must be equal in the twins."""
import _sqlite3, ctypes, os, shutil, sqlite3
from dataclasses import dataclass
from typing import Any, Callable, Sequence

from database import Database, summary

WAL, DELETE = "journal_mode=WAL", "journal_mode=DELETE"
SMALL_CACHE = "cache_size=5"  # pages: a transaction spills to the file or the log before it commits
MIB = 1 << 20
WARM_UP = 4  # requests

Request = Callable[[Database], Any]


@dataclass
class Habit:
    """The fields after run are described in the type habit of the Go test."""
    run: Callable[[Database], Any]
    expect: str = "equal"
    anywhere: bool = False
    new_key: bool = False
    rare: bool = False
    files: bool = False
    requests: int = 1
    gets: Sequence[int] = ()
    shortcut: str = ""


def after_warm_up(shortcut: str, prepare: Request, plain: Request, *others: Request) -> Habit:
    """Has a request that prepares, plain ones that lead a sidecar to a shortcut, and then one for each other function."""
    requests = [prepare] + [plain] * (WARM_UP - 1) + list(others)
    return Habit(lambda d: requests[d.request](d), requests=len(requests), shortcut=shortcut)


def sql(*statements: str, pragmas: tuple[str, ...] = (), keep: bool = False) -> Callable[[Database], Any]:
    """Adds a row, and runs statements. {n} in them is the request's number, {size} a page size."""
    def run(d: Database) -> Any:
        db = d.keep("pool") if keep else d.connect(*pragmas)
        d.insert(db)
        for statement in statements:
            db.execute(statement.format(n=d.n, size=d.pick(512, 1024, 4096, 16384, 65536))).fetchall()
        found = summary(db)
        if not keep:
            db.close()
        return found
    return run


def when_closed(run: Callable[[Database], Any]) -> Callable[[Database], Any]:
    return lambda d: run(d.closed())


def journal(mode: str) -> Habit:
    return Habit(lambda d: d.closed().write("journal_mode=" + mode), anywhere=True)


def checkpoint(mode: str) -> Habit:
    def run(d: Database) -> Any:
        db = d.keep("pool")
        db.execute("PRAGMA " + WAL).fetchall()
        d.insert(db, d.pick(1, 40))
        with d.open("busy_timeout=10", f"wal_checkpoint({mode})"):  # a reader that stays may prevent it
            return d.insert(db) if d.n % 2 else summary(db)
    return Habit(run)


def read_only(d: Database) -> Any:
    if not os.path.exists(d.path):
        return []
    if os.path.exists(os.path.realpath(d.path) + "-journal"):  # only a writer can roll it back
        d.closed()
    with d.open(options="mode=ro") as db:
        return summary(db)


def reader_closes_last(d: Database) -> Any:
    """A read-only connection cannot delete the log."""
    writer = d.closed().connect(WAL)
    d.insert(writer)
    with d.open("schema_version", options="mode=ro") as reader:
        d.insert(writer)
        writer.close()
        return summary(reader)


def persistent_log(d: Database) -> Any:
    """SQLITE_FCNTL_PERSIST_WAL, as on Apple's systems. Python has no function for it."""
    found = d.closed().write(WAL)
    library, db, persist_wal = ctypes.CDLL(getattr(_sqlite3, "__file__", None)), ctypes.c_void_p(), 10
    codes = [library.sqlite3_open(d.path.encode(), ctypes.byref(db)), library.sqlite3_busy_timeout(db, 30_000),
             library.sqlite3_file_control(db, b"main", persist_wal, ctypes.byref(ctypes.c_int(1))),
             library.sqlite3_exec(db, f"INSERT INTO note (tag) VALUES ('{d.tag}')".encode(), None, None, None), library.sqlite3_close(db)]
    assert not any(codes), codes
    return found


def crash(mode: str, end: str) -> Habit:
    def run(d: Database) -> Any:
        found = d.closed().write(mode)
        rows = f"INSERT INTO note (tag, pad) VALUES ('{d.tag}', zeroblob(20000));" * 8
        d.crash(f"PRAGMA {SMALL_CACHE}; BEGIN; {rows} {end}")
        return found
    return Habit(run)


def reader_stays(d: Database) -> Any:
    d.release("reader")
    found = d.write(WAL)
    reader = d.keep("reader")
    reader.execute("BEGIN")
    summary(reader)
    return found


def transaction(*ends: str, keep: bool = False) -> Habit:
    """Spills, sets a savepoint, spills again, and ends in the given way."""
    def run(d: Database) -> Any:
        db = d.keep("small", SMALL_CACHE) if keep else d.connect(SMALL_CACHE, d.pick(WAL, "synchronous=NORMAL"))
        db.execute("BEGIN IMMEDIATE")
        d.insert(db, 30, 3000)
        db.execute("SAVEPOINT part")
        d.insert(db, 60, 3000)
        db.execute("UPDATE note SET pad = zeroblob(2000) WHERE id IN (SELECT id FROM note ORDER BY id DESC LIMIT 120)")
        for end in ends:
            db.execute(end)
        found = summary(db)
        if not keep:
            db.close()
        return found
    return Habit(run)


def attach(d: Database, other: Database) -> Any:
    other.complete()
    with d.open() as db:
        db.execute("ATTACH ? AS other", [other.path])
        db.execute("BEGIN IMMEDIATE")
        found = d.insert(db), d.insert(db, schema="other")
        db.execute("COMMIT")
        return found


def vacuum_into(d: Database, target: Database) -> Database:
    target.remove()
    with d.open() as db:
        d.insert(db)
        db.execute("VACUUM INTO ?", [target.path])
    return target


def backup(source: Database, target: Database) -> Database:
    with source.open() as db, target.open() as copy:
        source.insert(db)
        db.backup(copy, pages=source.pick(-1, 50))
    return target


def copy(d: Database, target: Database) -> Database:
    """Writes the target in place, if it exists."""
    shutil.copyfile(d.complete().path, target.closed().path)
    return target


def rename(d: Database, target: Database) -> None:
    os.replace(d.closed().path, target.closed().path)


def rename_key(d: Database) -> None:
    d.complete()
    if not d.has_directory:
        return rename(d, d.of_new_key())
    for each in d.all_of_key():
        each.closed()
    os.replace(os.path.dirname(d.path), os.path.dirname(d.of_new_key().path))


def rename_and_back(d: Database) -> None:
    away = d.temporary()
    rename(d.complete(), away)
    rename(away.complete(), d)
    away.remove()


def delete_key(d: Database) -> None:
    for each in d.all_of_key():
        each.remove()
    if d.has_directory:
        shutil.rmtree(os.path.dirname(d.path), ignore_errors=True)


def symbolic_link(d: Database) -> Any:
    target = copy(d, d.scratch())
    d.remove()
    os.symlink(target.path, d.path)
    return d.write()


def link_into_place(d: Database) -> None:
    made = d.temporary().complete()
    d.remove()
    os.link(made.path, d.path)
    made.remove()


def second_name(d: Database) -> Database:
    name = d.scratch()
    os.link(os.path.realpath(d.complete().path), name.path)
    return name


def without_locks(d: Database) -> Any:
    d.closed().write(DELETE)
    return d.write(options="nolock=1")


def exclusive_kept(d: Database) -> Any:
    if not d.keeps("exclusive"):
        d.release()
    return d.insert(d.keep("exclusive", "locking_mode=EXCLUSIVE"))


def exclusive_savepoint(d: Database) -> Any:
    """SQLite 3.40.1 commits this without checksums, and no index tells of it."""
    if not d.keeps("exclusive"):
        d.closed().write(WAL)
    db = d.keep("exclusive", "locking_mode=EXCLUSIVE")
    db.execute("PRAGMA " + SMALL_CACHE)
    d.insert(db, 40, 3000)
    db.execute("SAVEPOINT part")
    for rows in (40, 30):
        db.execute(f"UPDATE note SET pad = zeroblob({3000 + rows}) WHERE id IN (SELECT id FROM note ORDER BY id DESC LIMIT {rows})")
    db.execute("ROLLBACK TO part")
    d.insert(db)
    db.execute("RELEASE part")
    return commits(d, db, 2) if d.n % 2 else summary(db)


def pragma_beside_kept(d: Database) -> Any:
    """One connection stays open, and others set a journal mode, which is only possible while the database is not in WAL mode."""
    if not d.keeps(d.tag):
        d.closed().write(DELETE)
    commits(d, d.keep(d.tag), 1)
    return d.write("journal_mode=TRUNCATE", "synchronous=OFF")


def read_beside_kept(d: Database) -> Any:
    """A process that closes a file loses its locks on it. That is harmless while no other process uses the database."""
    db = d.keep("pool")
    found = d.insert(db)
    for suffix in d.pick([""], ["", "-wal", "-shm"]):
        if os.path.exists(d.path + suffix):
            open(d.path + suffix, "rb").close()
    return found


def exchange(d: Database) -> Any:
    """Puts a copy of the key's directory or file in its place, with RENAME_EXCHANGE."""
    path, prepared = os.path.dirname(d.path) if d.has_directory else d.path, d.scratch().path
    if d.has_directory:
        os.mkdir(prepared)
    for each in d.complete().all_of_key():
        shutil.copy(each.closed().path, prepared)
    here, flag = -100, 2
    assert ctypes.CDLL(None).renameat2(here, prepared.encode(), here, path.encode(), flag) == 0
    return d.write()


def exclusive_later(d: Database) -> Any:
    """A connection that has an index of the log keeps it, but stops using its locks."""
    with d.closed().open(WAL) as db:
        d.insert(db)
        db.execute("PRAGMA locking_mode=EXCLUSIVE").fetchall()
        return commits(d, db, 3)


def put_text(path: str, text: str) -> None:
    os.makedirs(os.path.dirname(path), exist_ok=True)
    with open(path, "w") as file:
        file.write(text * 300)


def commits(d: Database, db: sqlite3.Connection, count: int) -> Any:
    db.execute("PRAGMA synchronous=OFF")
    return [d.insert(db) for _ in range(count)][-1]


HABITS = {
    "insert": Habit(lambda d: d.write(), anywhere=True),
    "update": Habit(sql("UPDATE note SET pad = zeroblob({n}) WHERE id IN (SELECT id FROM note WHERE id % 3 = {n} % 3 LIMIT 50)")),
    "delete-rows": Habit(sql("DELETE FROM note WHERE id % 2 = {n} % 2", "PRAGMA incremental_vacuum")),
    "migrate": Habit(sql("CREATE TABLE IF NOT EXISTS t{n} AS SELECT id, tag FROM note", "CREATE INDEX IF NOT EXISTS tags ON note (tag)",
                         "PRAGMA user_version={n}")),
    "read-only": Habit(read_only),
    "open-close-cycles": Habit(lambda d: [d.write(d.pick(WAL, "synchronous=OFF")) for _ in range(4)], anywhere=True),
    "switch-journals": Habit(lambda d: [d.closed().write(mode) for mode in (WAL, DELETE, WAL, d.pick(WAL, DELETE))]),
    **{"journal-" + mode: journal(mode) for mode in ("delete", "truncate", "persist", "memory", "off", "wal")},
    **{"checkpoint-" + mode: checkpoint(mode) for mode in ("passive", "full", "restart", "truncate")},
    "checkpoint-always": Habit(lambda d: d.write(WAL, "wal_autocheckpoint=1", "journal_size_limit=0", rows=20)),

    "kept": Habit(sql(keep=True), anywhere=True),
    "kept-read": Habit(lambda d: summary(d.keep("pool")) if os.path.exists(d.path) else []),
    "kept-mapped": Habit(lambda d: d.insert(d.keep("mapped", f"mmap_size={64 * MIB}"))),
    "kept-vacuum": Habit(sql("DELETE FROM note WHERE id % 3 = 0", "VACUUM", keep=True)),
    "kept-commits": Habit(lambda d: commits(d, d.keep("pool"), 60)),
    "kept-requests": Habit(lambda d: commits(d, d.keep("pool"), 1), requests=60),
    "kept-and-pragmas": Habit(pragma_beside_kept, requests=60),
    "kept-and-read": Habit(read_beside_kept),
    "close": Habit(lambda d: d.release()),
    "reader-stays": Habit(reader_stays),
    "reader-ends": Habit(lambda d: d.release("reader")),
    "reader-closes-last": Habit(reader_closes_last),
    "persistent-log": Habit(persistent_log),
    "crash-after-commit": crash(WAL, "COMMIT;"),
    "crash-before-commit-wal": crash(WAL, ""),
    "crash-before-commit": crash(DELETE, ""),

    "spill": transaction("COMMIT"),
    "spill-rollback": transaction("ROLLBACK"),
    "savepoint": transaction("ROLLBACK TO part", "COMMIT"),
    "savepoint-kept": transaction("ROLLBACK TO part", "UPDATE note SET pad = NULL WHERE id % 50 = 0", "COMMIT", keep=True),
    "vacuum": Habit(sql("DELETE FROM note WHERE id % 3 = 0", "VACUUM")),
    "page-size": Habit(when_closed(sql("PRAGMA page_size={size}", "VACUUM", pragmas=(DELETE,)))),
    "auto-vacuum": Habit(when_closed(sql("PRAGMA auto_vacuum=FULL", "VACUUM", "DELETE FROM note WHERE id % 2 = 0"))),
    "incremental-vacuum": Habit(when_closed(sql("PRAGMA auto_vacuum=INCREMENTAL", "VACUUM"))),
    "grow-5-mib": Habit(lambda d: d.write(rows=20, size=MIB // 4), anywhere=True),
    "grow-33-mib": Habit(lambda d: d.write(rows=132, size=MIB // 4), rare=True),

    "attach": Habit(lambda d: attach(d, d.sibling())),
    "attach-new-key": Habit(lambda d: attach(d, d.of_new_key()), new_key=True),
    "vacuum-into": Habit(lambda d: vacuum_into(d, d.sibling())),
    "vacuum-into-new-key": Habit(lambda d: vacuum_into(d, d.of_new_key()), new_key=True),
    "vacuum-into-and-rename": Habit(lambda d: rename(vacuum_into(d, d.temporary()), d)),
    "backup-new-key": Habit(lambda d: backup(d, d.of_new_key()), new_key=True),
    "backup-and-restore": Habit(lambda d: backup(backup(d, d.scratch()), d)),
    "copy": Habit(lambda d: copy(d, d.sibling()).write()),
    "copy-new-key": Habit(lambda d: copy(d, d.of_new_key()), new_key=True),
    "copy-over": Habit(lambda d: copy(copy(d, d.scratch()), d.complete())),
    "copy-template-over": Habit(lambda d: copy(d.scratch(), d.complete()), anywhere=True),
    "rename": Habit(lambda d: rename(d.complete(), d.sibling())),
    "rename-key": Habit(rename_key, new_key=True),
    "rename-over": Habit(lambda d: rename(copy(d, d.temporary()).complete(), d)),
    "rename-template-over": Habit(lambda d: rename(d.temporary().complete(), d), anywhere=True),
    "exchange": Habit(exchange),
    "rename-and-back": Habit(rename_and_back),
    "delete": Habit(lambda d: d.remove()),
    "delete-and-create": Habit(lambda d: (d.remove(), d.write())),
    "delete-key": Habit(delete_key),
    "chmod": Habit(lambda d: os.chmod(d.complete().path, d.pick(0o600, 0o640, 0o664))),
    "chmod-only": Habit(lambda d: os.chmod(d.path, d.pick(0o604, 0o660)) if read_only(d) else None),
    "symbolic-link": Habit(symbolic_link, expect="linked"),
    "hard-link": Habit(lambda d: (second_name(d), d.write()), expect="linked"),
    "hard-link-written": Habit(lambda d: second_name(d).write(), expect="linked"),
    "hard-link-into-place": Habit(link_into_place),

    "nolock": Habit(without_locks, expect="unsupported"),
    "exclusive": Habit(lambda d: d.closed().write("locking_mode=EXCLUSIVE"), expect="unsupported"),
    "exclusive-later": Habit(exclusive_later, expect="unsupported"),
    "exclusive-kept": Habit(exclusive_kept, expect="unsupported"),
    "exclusive-savepoint": Habit(exclusive_savepoint, expect="unsupported"),
    "garbage": Habit(lambda d: put_text(d.closed().path, d.tag), expect="garbage"),
    "upload": Habit(lambda d: put_text(f"{d.path}.{d.n}", d.tag), expect="unmatched"),
}
