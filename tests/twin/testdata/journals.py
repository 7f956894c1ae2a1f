"""What could fool a sidecar that reads only the pages which a rollback journal names.

A new habit is one row in JOURNAL_HABITS. Its first requests prepare a large database, and make small commits. Each of its functions then
gets a request of its own."""
import sqlite3, threading, time
from typing import Any, Callable

from database import SCHEMA, Database, digest
from habits import DELETE, HABITS, SMALL_CACHE, Habit, Request, after_warm_up, copy

ROW_SIZE = 1500
LAYOUTS = [(400, 4096), (400, 512), (3000, 4096)]  # rows and page size of each file: the small pages need several lists of free pages
DURABLE_MODES = ("delete", "delete", "delete", "delete", "truncate", "persist")  # their journals survive a crash
MODES = ("delete", "truncate", "persist", "memory", "off", "wal")
AUTO_VACUUM = {"none": 0, "full": 1, "incremental": 2}

Change = Callable[[Database, sqlite3.Connection], Any]

writers: dict[str, threading.Thread] = {}  # by path


def prepare(d: Database, mode: str, auto_vacuum: str) -> None:
    """Leaves a database that is large enough, and often the connection of an earlier habit."""
    rows, page_size = LAYOUTS[d.file]
    if d.keeps("steady") and mode == "delete" and settings(d.keep("steady")) == [mode, page_size, AUTO_VACUUM[auto_vacuum], "normal"]:
        d.release("pool", "small", "mapped", "second")
    else:
        rebuild(d.closed(), page_size, auto_vacuum)
    db = d.keep("steady", "journal_mode=" + mode)
    for pragma in ("secure_delete=OFF", "cache_size=2000", "synchronous=" + d.pick("OFF", "OFF", "NORMAL", "FULL")):
        db.execute("PRAGMA " + pragma).fetchall()
    db.execute(SCHEMA.format("main"))
    missing = rows - db.execute("SELECT count(*) FROM note").fetchall()[0][0]
    if missing > 0:
        d.insert(db, missing, ROW_SIZE)


def settings(db: sqlite3.Connection) -> list[Any]:
    return [db.execute("PRAGMA " + name).fetchall()[0][0] for name in ("journal_mode", "page_size", "auto_vacuum", "locking_mode")]


def rebuild(d: Database, page_size: int, auto_vacuum: str) -> None:
    with d.open(DELETE) as db:
        if settings(db)[1:3] != [page_size, AUTO_VACUUM[auto_vacuum]]:
            db.executescript(f"PRAGMA page_size={page_size}; PRAGMA auto_vacuum={auto_vacuum}; VACUUM")


def habit(*requests: Request, mode: str = "", auto_vacuum: str = "none") -> Habit:
    def begin(d: Database) -> None:
        prepare(d, mode or d.pick(*DURABLE_MODES), auto_vacuum)
    return after_warm_up("journal", begin, request(update), *requests)


def request(*changes: Change | str) -> Request:
    """Returns a request that makes changes and runs SQL on the connection that stays."""
    def run(d: Database) -> Any:
        db = d.keep("steady")
        apply(d, db, changes)
        return digest(db.execute("SELECT id, substr(pad, 1, 8) FROM note"))
    return run


def apply(d: Database, db: sqlite3.Connection, changes: tuple[Change | str, ...]) -> None:
    for change in changes:
        if isinstance(change, str):
            db.execute(change).fetchall()
        else:
            change(d, db)


def update_of(d: Database, db: sqlite3.Connection, rows: int) -> str:
    """Returns a statement that overwrites rows anywhere in the table. Each call for a request picks others."""
    ids = [row[0] for row in db.execute("SELECT id FROM note ORDER BY id")]
    chosen = d.dice.sample(ids, min(rows, len(ids)))
    return f"UPDATE note SET pad = x'{d.dice.randbytes(ROW_SIZE).hex()}' WHERE id IN ({', '.join(map(str, chosen))});"


def update(d: Database, db: sqlite3.Connection) -> None:
    db.execute(update_of(d, db, 2))


def update_many(d: Database, db: sqlite3.Connection) -> None:
    db.execute(update_of(d, db, 20))


def grow(d: Database, db: sqlite3.Connection) -> None:
    """Takes free pages, and new ones if there are too few."""
    rows = [(d.tag, d.dice.randbytes(d.dice.choice((ROW_SIZE, 20_000)))) for _ in range(d.pick(1, 5, 30))]
    db.execute("SAVEPOINT growth")
    db.executemany("INSERT INTO note (tag, pad) VALUES (?, ?)", rows)
    db.execute("RELEASE growth")


def free(d: Database, db: sqlite3.Connection) -> None:
    """Deletes adjacent rows, so that their pages become free."""
    rows = f"SELECT id FROM note ORDER BY id LIMIT {d.pick(10, 10, 30, 200)} OFFSET {d.dice.randrange(200)}"
    db.execute(f"DELETE FROM note WHERE id IN ({rows})")


def undo_overwrites(d: Database, db: sqlite3.Connection) -> None:
    """Commits after the rollback of a savepoint that has written pages twice. SQLite 3.40.1 leaves that commit without checksums."""
    rewrite = f"UPDATE note SET pad = randomblob({ROW_SIZE}) WHERE id IN (SELECT id FROM note ORDER BY id LIMIT {{}} OFFSET {{}})"
    apply(d, db, ("BEGIN", "SAVEPOINT s", rewrite.format(200, 0), rewrite.format(100, 100), "ROLLBACK TO s", update, "COMMIT"))


def begin_in_vain(d: Database, db: sqlite3.Connection) -> None:
    """Leaves a transaction open that has a journal, and in which the connection sees only committed rows."""
    apply(d, db, ("BEGIN", "SAVEPOINT s", update, "ROLLBACK TO s"))


def several(change: Change) -> Change:
    return lambda d, db: [change(d, db) for _ in range(d.pick(2, 3, 20))]


def any_mode(d: Database, db: sqlite3.Connection) -> None:
    """Leaves out WAL mode, which no second connection can end."""
    db.execute("PRAGMA journal_mode=" + d.dice.choice(MODES[:-1])).fetchall()


def second(*changes: Change | str) -> Change:
    """Makes changes on a second connection."""
    def run(d: Database, _: sqlite3.Connection) -> None:
        with d.open() as other:
            apply(d, other, changes)
    return run


def other_process(d: Database, db: sqlite3.Connection) -> None:
    d.crash(update_of(d, db, 2))


def crash(d: Database, db: sqlite3.Connection) -> None:
    """Leaves a hot journal, and pages that its transaction has written, also free ones."""
    rows = f"INSERT INTO note (tag, pad) VALUES ('{d.tag}', x'{d.dice.randbytes(9000).hex()}');" * 3
    d.crash(f"PRAGMA {SMALL_CACHE}; BEGIN; {update_of(d, db, 20)} {rows}")


def only(change: Change) -> Request:
    """Reads nothing afterwards, which would roll a hot journal back."""
    return lambda d: change(d, d.keep("steady"))


def commit_series(d: Database, db: sqlite3.Connection, writer: int) -> None:
    """Makes ten commits. Writers 0 and 1 have different rows, so their order does not matter for the result."""
    for number in range(writer, 20, 2):
        db.execute(f"UPDATE note SET pad = zeroblob({d.n + d.request}) WHERE id % 200 = {number * 7}")
        time.sleep(d.pick(0, 0.001, 0.005))


def start_writer(d: Database, db: sqlite3.Connection) -> None:
    writers[d.path] = threading.Thread(target=commit_series, args=(d, d.keep("second", "synchronous=OFF"), 1))
    writers[d.path].start()


def await_writer(d: Database, db: sqlite3.Connection) -> None:
    writers.pop(d.path).join()


def beside_writer() -> Habit:
    """A thread goes on committing while the sidecar reads the database for the last responses of the warm-up."""
    def plain(d: Database) -> None:
        db = d.keep("steady")
        if d.request == 1:
            update(d, db)
        elif d.request == 2:
            start_writer(d, db)
        else:
            db.execute(f"UPDATE note SET pad = zeroblob({d.n}) WHERE id % 200 = 199")
    return after_warm_up("journal", lambda d: prepare(d, "delete", "none"), plain, request(await_writer))


def restore(d: Database, db: sqlite3.Connection) -> None:
    """Overwrites the database with a changed copy, by the backup API."""
    with d.scratch().open() as saved:
        db.backup(saved)
        update_many(d, saved)
        saved.backup(db, pages=d.pick(-1, 50))


def attached(d: Database, db: sqlite3.Connection) -> None:
    """Commits to two databases, with a super-journal."""
    db.execute("ATTACH ? AS other", [d.sibling().closed().complete().path])
    db.execute("BEGIN IMMEDIATE")
    update(d, db)
    d.insert(db, schema="other")
    db.execute("COMMIT")
    db.execute("DETACH other")


def copy_next_commit(d: Database) -> None:
    """Writes the file in place with the bytes of a copy that is one commit ahead, and commits once more."""
    ahead = copy(d, d.scratch())
    with ahead.open() as db:
        update_many(d, db)
    with open(ahead.path, "rb") as source, open(d.path, "r+b") as target:
        target.write(source.read())
    request(update)(d)


def ordinary(name: str) -> Habit:
    """Runs a habit of HABITS on a large database, and ends with a commit."""
    return habit(HABITS[name].run, lambda d: d.write(), mode="delete")


SPILL = "PRAGMA " + SMALL_CACHE
UNSYNCED = "PRAGMA synchronous=OFF"
LOCK, UNLOCK = "PRAGMA locking_mode=EXCLUSIVE", "PRAGMA locking_mode=NORMAL"
FREE_LARGE_ROWS = "DELETE FROM note WHERE length(pad) > 10000"
CREATE_SPARE = "CREATE TABLE IF NOT EXISTS spare AS SELECT * FROM note LIMIT 100"
UNJOURNALED = [f"PRAGMA journal_mode={mode}" for mode in ("memory", "off")]

JOURNAL_HABITS = {
    **{"steady-" + mode: habit(request(update, grow), mode=mode) for mode in MODES},
    "steady-grow": habit(request(grow)),
    "steady-commits": habit(request(several(update))),
    "steady-mixed-commits": habit(request(free, update, grow, update)),
    "steady-new-connection": habit(request(second(update))),
    "steady-switch": habit(request(any_mode, update), request(any_mode, update), request("PRAGMA " + DELETE, update)),
    "steady-switch-within": habit(request(update, any_mode, update, "PRAGMA " + DELETE, update)),
    "steady-through-wal": habit(request(update, "PRAGMA journal_mode=WAL", update, "PRAGMA " + DELETE, update)),
    "steady-to-wal": habit(request("PRAGMA journal_mode=WAL", update), request(update)),
    "steady-unjournaled-first": habit(request(second(UNJOURNALED[0], update), update)),
    "steady-unjournaled-last": habit(request(update, second(UNJOURNALED[1], update))),
    "steady-unjournaled-and-rollback": habit(request("BEGIN", update, "ROLLBACK", second(UNJOURNALED[0], update))),
    "steady-other-mode": habit(request(update, second(any_mode, update), update)),
    "steady-exclusive": habit(request(LOCK, several(update), UNLOCK)),
    "steady-exclusive-ends": habit(request(LOCK, update, UNLOCK, grow)),
    "steady-exclusive-rollback": habit(request(free), request(SPILL, LOCK, "BEGIN", grow, update_many, "ROLLBACK", UNLOCK, update)),
    "steady-exclusive-unjournaled": habit(request(LOCK, update, any_mode, update, "PRAGMA " + DELETE, update, UNLOCK)),
    "steady-exclusive-open": habit(request(UNSYNCED, LOCK, update, begin_in_vain), request("COMMIT", UNLOCK), mode="delete"),
    "steady-exclusive-stays": habit(request(LOCK, update), request(update), request(several(update)), request(UNLOCK)),
    "steady-exclusive-log": habit(request(SPILL, LOCK, "PRAGMA journal_mode=WAL", update), request(undo_overwrites), request(update),
                                  request("PRAGMA " + DELETE, UNLOCK, update), mode="delete"),

    "steady-rollback": habit(request("BEGIN", update, "ROLLBACK", update)),
    "steady-spill": habit(request(SPILL, "BEGIN", update_many, grow, update_many, "COMMIT")),
    "steady-spill-rollback": habit(request(free), request(SPILL, "BEGIN", grow, update_many, "ROLLBACK"), request(update)),
    "steady-rollback-and-commit": habit(request(free), request(SPILL, "BEGIN", grow, update_many, "ROLLBACK", update)),
    "steady-savepoint": habit(request(free), request(SPILL, "BEGIN", update, "SAVEPOINT s", grow, update_many, "ROLLBACK TO s", "COMMIT")),
    "steady-open-transaction": habit(request("BEGIN", update), request(grow), request("COMMIT")),
    "steady-reuse": habit(request(free), request(grow), request(grow)),
    "steady-reuse-within": habit(request("BEGIN", free, grow, grow, "COMMIT")),
    "steady-fill-and-free": habit(request(free), request(SPILL, "BEGIN", grow, update_many, FREE_LARGE_ROWS, "COMMIT")),
    "steady-drop-table": habit(request(CREATE_SPARE), request("DROP TABLE spare"), request(grow)),
    "steady-secure-delete": habit(request("PRAGMA secure_delete=ON", free), request(grow), request("PRAGMA secure_delete=FAST", free)),
    "steady-auto-vacuum": habit(request(free), request(grow), request("BEGIN", free, grow, "COMMIT"), auto_vacuum="full"),
    "steady-incremental-vacuum": habit(request(free), request("PRAGMA incremental_vacuum(20)"), request(grow), auto_vacuum="incremental"),
    "steady-vacuum": habit(request(free), request("VACUUM"), request(grow)),
    "steady-restore": habit(request(free), request(restore)),
    "steady-attach": habit(request(attached)),

    "steady-crash": habit(request(free), only(crash), request(), request(update)),
    "steady-crash-and-commit": habit(request(free), only(crash), request(update)),
    "steady-crash-within": habit(request(free), request(update, crash, update)),
    "steady-crash-last": habit(only(crash)),
    "steady-other-process": habit(request(other_process), request(update, other_process)),
    "steady-two-writers": habit(request(start_writer, lambda d, db: commit_series(d, db, 0), await_writer)),
    "steady-beside-writer": beside_writer(),
    "steady-copy-next-commit": habit(copy_next_commit, mode="delete"),

    **{"steady-then-" + name: ordinary(name) for name in ("kept-mapped", "migrate", "page-size", "delete-and-create")},
    **{"steady-then-" + name: ordinary(name) for name in ("copy-over", "rename-over", "rename-and-back", "exchange")},
}
