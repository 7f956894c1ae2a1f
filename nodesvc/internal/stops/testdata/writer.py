"""Runs SQL in child processes, and stops them after one of SQLite's system calls. It answers each line of JSON with one."""
import _sqlite3
import ctypes
import json
import marshal
import os
import signal
import sqlite3
import sys
from typing import Any, Callable

POINTER = ctypes.c_void_p
WRITE = (ctypes.c_long, ctypes.c_int, POINTER, ctypes.c_size_t, ctypes.c_long)
CALLS: dict[bytes, tuple[Any, ...]] = {
    b"pwrite": WRITE,
    b"pwrite64": WRITE,
    b"ftruncate": (ctypes.c_int, ctypes.c_int, ctypes.c_long),
    b"unlink": (ctypes.c_int, ctypes.c_char_p),
    b"fcntl": (ctypes.c_int, ctypes.c_int, ctypes.c_int, POINTER),
}
F_SETLK, F_RDLCK = 6, 0
GET_SYSTEM_CALL, SET_SYSTEM_CALL = 152, 144  # where sqlite3_vfs has them


class Connection:
    """Two pipes for short messages, sent in turns. Importing multiprocessing for that would make every fork much slower."""

    def __init__(self, reading: int, writing: int) -> None:
        self.reading, self.writing = reading, writing

    def send(self, message: Any) -> None:
        os.write(self.writing, marshal.dumps(message))

    def recv(self) -> Any:
        return marshal.loads(os.read(self.reading, 4096))

    def close(self) -> None:
        os.close(self.reading)
        os.close(self.writing)


hooks: list[Any] = []
after_call: Callable[[], None] = lambda: None
children: dict[str, tuple[int, Connection]] = {}


def hook(name: bytes) -> None:
    """Has after_call follow a system call, unless that only asks for a lock or takes a shared one."""
    library = ctypes.CDLL(_sqlite3.__file__)
    library.sqlite3_vfs_find.restype = POINTER
    vfs, kind = library.sqlite3_vfs_find(None), ctypes.CFUNCTYPE(*CALLS[name], use_errno=True)
    address = ctypes.CFUNCTYPE(POINTER, POINTER, ctypes.c_char_p)(POINTER.from_address(vfs + GET_SYSTEM_CALL).value or 0)(vfs, name)
    if not address:
        return
    real = kind(address)

    def call(*arguments: Any) -> Any:
        result = real(*arguments)
        if name != b"fcntl" or arguments[1] == F_SETLK and ctypes.c_short.from_address(arguments[2]).value != F_RDLCK:
            after_call()
        return result

    hooks.append(kind(call))
    ctypes.CFUNCTYPE(ctypes.c_int, POINTER, ctypes.c_char_p, POINTER)(POINTER.from_address(vfs + SET_SYSTEM_CALL).value or 0)(
        vfs, name, ctypes.cast(hooks[-1], POINTER))


def run(parent: Connection, path: str, statements: list[str], stop: int) -> None:
    """Runs the statements, and then writes the pages that it reads to each path that it is sent."""
    global after_call
    calls, done = 0, 0

    def count() -> None:
        nonlocal calls
        calls += 1
        if calls == stop:
            parent.send({"IsStopped": True, "Done": done})
            parent.recv()

    after_call, db = count, None
    for statement in statements:
        db = db or sqlite3.connect(path, isolation_level=None, timeout=30)
        if statement == "close":
            db.close()
            db = None
        elif statement == "lose locks":  # as POSIX has it when a process closes any descriptor of a file
            for suffix in "", "-shm":
                open(path + suffix, "rb").close()
        else:
            db.executescript(statement) if ";" in statement else db.execute(statement).fetchall()
        done += 1
    stop = 0
    while True:
        parent.send({"Done": done})
        copy = sqlite3.connect(parent.recv())
        copy.executescript("pragma journal_mode=off; pragma synchronous=off")
        db = db or sqlite3.connect(path, timeout=30)
        db.backup(copy)
        copy.close()


def do(command: str, name: str, path: str = "", statements: list[str] | None = None, stop: int = 0) -> Any:
    if command == "start":
        up, down = os.pipe(), os.pipe()
        ours, theirs = Connection(up[0], down[1]), Connection(down[0], up[1])
        if not (pid := os.fork()):
            try:
                ours.close()
                run(theirs, path, statements or [], stop)
            except Exception as error:
                theirs.send({"Error": repr(error)})
            finally:
                os._exit(0)
        theirs.close()
        children[name] = pid, ours
    elif command == "once":
        db = sqlite3.connect(path, isolation_level=None, timeout=30)
        db.executescript(";".join(["pragma synchronous=off", *(statements or [])]))
        db.close()
        return {}
    elif command == "send":
        children[name][1].send(path)
    else:
        if name in children:
            pid, ours = children.pop(name)
            os.kill(pid, signal.SIGKILL)
            os.waitpid(pid, 0)
            ours.close()
        return {}
    return children[name][1].recv()


for name in CALLS:
    hook(name)
print(json.dumps({"Version": sqlite3.sqlite_version}), flush=True)
for line in sys.stdin:
    print(json.dumps(do(**json.loads(line))), flush=True)
for child in list(children):
    do("kill", child)
