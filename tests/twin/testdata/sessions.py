"""What could fool a sidecar that postpones the new time of a file, if a GET has changed nothing else.

A new habit is one row in SESSION_HABITS. Its first request writes a session's file, and the next ones renew its time, as PHP does. A
failover may set a renewed time back, so only a habit that ends with a POST begins with an old time, which the twins compare."""
import os
from dataclasses import replace
from typing import Any, Callable

from database import Database
from files import root_of, write
from habits import WARM_UP, Habit, after_warm_up

SIZE = 300

Change = Callable[[Database], Any]


def path_of(d: Database, name: str = "session") -> str:
    return f"{root_of(d)}/sessions/{name}{d.file}"


def save(d: Database, name: str = "session") -> None:
    os.makedirs(os.path.dirname(path_of(d)), exist_ok=True)
    write(path_of(d, name), d.dice.randbytes(SIZE))


def renew(d: Database) -> None:
    with open(path_of(d), "r+b") as file:
        file.read()
        os.utime(path_of(d))


def overwrite(d: Database) -> None:
    write(path_of(d), d.dice.randbytes(d.pick(1, SIZE)), "r+b")


def swap(d: Database) -> None:
    """Replaces the file with another one of its size."""
    save(d, "next")
    os.replace(path_of(d, "next"), path_of(d))


def save_old(d: Database) -> None:
    save(d)
    os.utime(path_of(d), (0, d.n))


def in_turn(*changes: Change) -> Change:
    def run(d: Database) -> None:
        for change in changes:
            change(d)
    return run


def habit(*changes: Change) -> Habit:
    """Ends with a GET that renews the time, and changes more."""
    made = after_warm_up("time", save, renew, in_turn(renew, *changes))
    return replace(made, gets=range(1, made.requests))


def then_post(change: Change) -> Habit:
    return replace(after_warm_up("time", save_old, renew, change), gets=range(1, WARM_UP))


SESSION_HABITS = {
    "session-renew": habit(),
    "session-overwrite": habit(overwrite, renew),
    "session-grow": habit(lambda d: write(path_of(d), b"more", "ab")),
    "session-swap": habit(swap),
    "session-chmod": habit(lambda d: os.chmod(path_of(d), os.stat(path_of(d)).st_mode ^ 0o040)),
    "session-rename": habit(lambda d: os.replace(path_of(d), path_of(d, "former"))),
    "session-delete": habit(lambda d: os.remove(path_of(d))),
    "session-other-file": habit(lambda d: save(d, "other")),
    "session-empty-file": habit(lambda d: write(path_of(d, f"empty-{d.n}-"), b"")),
    "session-and-row": habit(lambda d: d.write()),
    "session-then-write": then_post(lambda d: save(d, "other")),
    "session-then-renew": then_post(renew),
    "session-then-old-time": then_post(lambda d: os.utime(path_of(d), (0, d.n + 1))),
}
