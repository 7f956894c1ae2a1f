"""The SQLite databases of a service that runs on a single machine.

databases.py make DIRECTORY COUNT KILOBYTES   makes tenant-0.db and so on; every second one has a write-ahead log
databases.py write FILE                       adds rows until it is killed; answers a line of input after one more commit
databases.py compare DIRECTORY DIRECTORY      compares all databases row by row, and checks those in the second directory
"""
import os, random, select, sqlite3, sys


def make(directory: str, count: str, kilobytes: str) -> None:
    os.makedirs(directory, exist_ok=True)
    for number in range(int(count)):
        chosen = random.Random(number)
        db = sqlite3.connect(f"{directory}/tenant-{number}.db")
        if number % 2:
            db.execute("PRAGMA journal_mode = WAL")
        db.execute("CREATE TABLE note (text)")
        db.execute("CREATE INDEX texts ON note (text)")
        db.executemany("INSERT INTO note VALUES (?)", ([chosen.randbytes(200).hex()] for _ in range(int(kilobytes) * 10 // 9)))
        db.commit()
        db.close()


def write(path: str) -> None:
    db = sqlite3.connect(path, timeout=30, isolation_level=None)
    db.execute("CREATE TABLE IF NOT EXISTS pair (a, b)")
    for number in range(1 << 40):
        asked, _, _ = select.select([sys.stdin], [], [], 0)
        db.execute("BEGIN IMMEDIATE")
        db.execute("INSERT INTO pair VALUES (?, randomblob(3000))", [number])
        db.execute("UPDATE pair SET b = randomblob(3000) WHERE a = ?", [number // 2])
        db.execute("COMMIT")
        if asked and sys.stdin.readline():
            print("committed", flush=True)


def compare(before: str, after: str) -> None:
    names = sorted(name for name in os.listdir(before) if name.endswith(".db"))
    for name in names:
        dumps = []
        for directory in before, after:
            db = sqlite3.connect(f"file:{directory}/{name}?mode=ro", uri=True)
            dumps.append(list(db.iterdump()))
        found, = db.execute("PRAGMA integrity_check").fetchone()
        if dumps[0] != dumps[1] or found != "ok":
            sys.exit(f"{name}: {found}, {len(dumps[0])} and {len(dumps[1])} rows")
    print(len(names), "equal")


{"make": make, "write": write, "compare": compare}[sys.argv[1]](*sys.argv[2:])
