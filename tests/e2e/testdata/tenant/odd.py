"""Leaves what a tenant can in its directories: links, pipes, sockets, depth, modes, holes, and the names of SQLite's and Stead's files."""
import contextlib
import os
import random
import socket
import sqlite3
import threading
import time

NAMES = "app.db app.db-wal app.db-shm app.db-journal stamps unfinished data socket sub sub/up sub/file file -wal".split()


def nest(name: str, levels: int) -> None:
    at = os.open(".", os.O_RDONLY)
    for part in [name] + ["d" * 200] * levels:
        os.mkdir(part, dir_fd=at)
        above, at = at, os.open(part, os.O_RDONLY, dir_fd=at)
        os.close(above)
    os.close(at)


def step(dice: random.Random, outside: list[str]) -> None:
    os.chdir(dice.choice(["/data"] * 5 + ["/run/stead/"]))
    name, other = dice.sample(NAMES, 2)
    if os.getcwd() != "/data" and "socket" in (name, other):
        return
    habit = dice.randrange(12)
    if habit < 7 and dice.random() < 0.5:
        os.rename(name, f"former-{dice.randrange(3)}")
    if habit == 0:
        os.symlink(dice.choice(outside + ["..", "../keys", "sub/up/../bob", "/data/sub", other]), name)
    elif habit == 1:
        os.symlink(other, name)
    elif habit == 2:
        os.mkfifo(name)
    elif habit == 3:
        socket.socket(socket.AF_UNIX).bind(name)
    elif habit == 4:
        nest(name, dice.choice([0, 0, 3, 30]))
    elif habit == 5:
        os.link(other, name, follow_symlinks=False)
    elif habit in (6, 7):
        file = os.open(name, os.O_WRONLY | os.O_CREAT | os.O_NONBLOCK | os.O_NOFOLLOW)
        os.write(file, dice.randbytes(5000))
        os.ftruncate(file, dice.choice([0, 5000, 5000, 1 << 20, 1 << 40]))
        os.close(file)
    elif habit == 8:
        os.chmod(dice.choice([name, name, "."]), dice.choice([0, 0o400, 0o500, 0o700, 0o1777]))
    elif habit == 9:
        os.rename(other, name)
    elif all(os.path.isfile(path) or not os.path.exists(path) for path in NAMES[:4]):  # SQLite itself would wait for a pipe
        database = sqlite3.connect("app.db", isolation_level=None, timeout=0)
        database.execute(f"PRAGMA journal_mode={dice.choice(['WAL', 'PERSIST'])}")
        database.executescript("CREATE TABLE IF NOT EXISTS t (v); INSERT INTO t VALUES (1)")


def run(seed: int, outside: list[str]) -> None:
    """Takes some steps: in the request, after it and before a crash, or while the sidecar reads."""
    dice = random.Random(seed)

    def steps(count: int, pause: float, then_crash: bool) -> None:
        for _ in range(count):
            time.sleep(pause)
            with contextlib.suppress(OSError, sqlite3.Error):
                step(dice, outside)
        if then_crash:
            os._exit(1)

    when = dice.randrange(4)
    if when < 2:
        steps(dice.randrange(1, 8), 0, False)
    else:
        threading.Thread(target=steps, args=[8, 0.01, True] if when == 2 else [60, 0.001, False]).start()
