"""Programs in each locking and journal mode, with a small cache, savepoints and a thread that writes in the background."""
import random, sqlite3, threading
from dataclasses import dataclass, field
from typing import Any

from database import Database, summary
from habits import DELETE, SMALL_CACHE, Habit

REQUESTS = 4  # of a step that keeps its connection between them
JOBS = 6  # transactions in the background of such a step
ROWS = 40


def transact(db: sqlite3.Connection, table: str, dice: random.Random, can_roll_back: bool) -> None:
    """Writes pages twice in savepoints that spill, and rolls most of those back."""
    db.execute("BEGIN IMMEDIATE")
    db.execute(f"CREATE TABLE IF NOT EXISTS {table} (id INTEGER PRIMARY KEY, version, pad)")
    db.executemany(f"INSERT OR IGNORE INTO {table} VALUES (?, 0, zeroblob(3000))", [(i,) for i in range(ROWS)])
    for _ in range(dice.randrange(3)):
        db.execute("SAVEPOINT part")
        for rows in (ROWS, dice.randrange(ROWS)):
            db.execute(f"UPDATE {table} SET version = version + 1 WHERE id < ?", [rows])
        if can_roll_back and dice.randrange(4):
            db.execute("ROLLBACK TO part")
    db.execute(f"UPDATE {table} SET version = version + 1 WHERE id < ?", [dice.choice([1, 3, 30])])
    db.execute("COMMIT")


@dataclass
class Run:
    """The requests of one step, which share a connection with a thread."""
    db: sqlite3.Connection
    can_roll_back: bool
    dice: random.Random
    lock: threading.Lock = field(default_factory=threading.Lock)
    job: threading.Thread | None = None
    requests: int = 0

    def work(self, seed: int) -> None:
        dice = random.Random(seed)
        for _ in range(JOBS):
            with self.lock:
                transact(self.db, "job", dice, self.can_roll_back)

    def serve(self, d: Database) -> Any:
        self.requests += 1
        with self.lock:
            d.insert(self.db)
            transact(self.db, "draft", self.dice, self.can_roll_back)
            return summary(self.db), self.db.execute("SELECT sum(version) FROM draft").fetchall()


runs: dict[str, Run] = {}  # by path


def begin(d: Database, journal: str, locking: str, options: str = "") -> Run:
    d.closed().write("journal_mode=WAL" if journal == "wal" else DELETE)
    db = d.connect("locking_mode=" + locking, "journal_mode=" + journal, "synchronous=OFF", SMALL_CACHE, options=options)
    return Run(db, journal != "off", d.dice)


def once(journal: str, locking: str, options: str = "", expect: str = "equal") -> Habit:
    """Closes the connection before it responds."""
    def run(d: Database) -> Any:
        r = begin(d, journal, locking, options)
        found = r.serve(d)
        r.db.close()
        return found
    return Habit(run, expect=expect)


def steady(journal: str, locking: str) -> Habit:
    """Keeps the connection, also after its last request."""
    def run(d: Database) -> Any:
        if d.path not in runs:
            runs[d.path] = begin(d, journal, locking)
        r = runs[d.path]
        if r.requests == 1 and d.n % 3:
            r.job = threading.Thread(target=r.work, args=[d.n])
            r.job.start()
        if r.requests == REQUESTS - 1:
            if r.job:
                r.job.join()
            d.adopt("exclusive", runs.pop(d.path).db)  # the next habit closes it
        return r.serve(d)
    return Habit(run, expect="locking" if locking == "exclusive" else "equal", requests=REQUESTS)


JOURNALED = ("delete", "truncate", "persist", "wal")
UNJOURNALED = ("memory", "off")

MODE_HABITS = {
    **{f"steady-{journal}": steady(journal, "normal") for journal in JOURNALED + UNJOURNALED},
    **{f"steady-exclusive-{journal}": steady(journal, "exclusive") for journal in JOURNALED},
    **{f"once-exclusive-{journal}": once(journal, "exclusive") for journal in UNJOURNALED + ("wal",)},
    **{f"once-nolock-{journal}": once(journal, "normal", "nolock=1", "locking") for journal in ("delete", "persist") + UNJOURNALED},
}
