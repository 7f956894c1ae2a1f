"""Four connections write to one database for some seconds: writers.py PATH SECONDS KIND. It prints what failed."""
import random, sqlite3, sys, threading, time

path, seconds, kind = sys.argv[1], float(sys.argv[2]), sys.argv[3]
end = time.monotonic() + seconds


def write(who):
    connection = None
    while time.monotonic() < end:
        if connection is None:
            connection = sqlite3.connect(path, isolation_level=None, timeout=20)
            if kind == "truncate":
                connection.execute("PRAGMA journal_mode=TRUNCATE")
            elif kind == "restart":  # the log restarts after a few commits, and is cut then
                connection.execute("PRAGMA wal_autocheckpoint=10")
                connection.execute("PRAGMA journal_size_limit=0")
        connection.execute("BEGIN IMMEDIATE")
        size = random.choice([10, 300, 9000])
        connection.execute("INSERT INTO t VALUES (?, randomblob(?))", (who, size))
        connection.execute("UPDATE sums SET bytes = bytes + ?", (size,))
        connection.execute(random.choice(["COMMIT"] * 9 + ["ROLLBACK"]))
        chance = random.random()
        if kind == "close":
            connection.close()
            connection = None
        elif kind == "vacuum" and chance < 0.02:
            connection.execute("VACUUM")
        elif kind == "checkpoint" and chance < 0.1:
            connection.execute(f"PRAGMA wal_checkpoint({random.choice(['PASSIVE', 'FULL', 'RESTART', 'TRUNCATE'])})").fetchall()
        elif kind == "large" and chance < 0.02:
            connection.execute("WITH RECURSIVE c(i) AS (SELECT 1 UNION ALL SELECT i+1 FROM c WHERE i < 3000) "
                               "INSERT INTO t SELECT -1, zeroblob(4000) FROM c")
            connection.execute("DELETE FROM t WHERE who = -1")


def guard(who):
    try:
        write(who)
    except Exception as error:
        print(f"{who}: {error!r}", flush=True)


threads = [threading.Thread(target=guard, args=(who,)) for who in range(4)]
for thread in threads:
    thread.start()
for thread in threads:
    thread.join()
