"""What the services in Python have in common: they take the steps that librarycases_test.go describes."""
from __future__ import annotations

import datetime
import json
import math
import sys
from contextlib import suppress
from typing import Any, Callable, Iterator

import stead


class Handled(Exception):
    """The program's error handler turns it into the status 422."""


def apply(value: dict[str, Any], record: dict[str, Any]) -> None:
    value["paid"] = value.get("paid", 0) + record.get("amount", 0)
    value["extra"] = record.get("extra")
    if record.get("step") == "half":
        raise ValueError("the record is half applied")


def check(value: Any, record: Any) -> None:
    if record.get("step") == "refuse":
        raise ValueError("the record is refused")
    if record.get("step") == "meddle":
        value["paid"] += 1


records = stead.Records(apply, check=check)


class Steps:
    """The steps of one request. fail raises the framework's exception for a status."""

    def __init__(self, state: Any, path: str, fail: Callable[[int], Any]) -> None:
        self.state, self.fail, self.status = state, fail, 200
        self.steps = path.split("/")[3].split(",")
        self.is_streamed = self.steps[0] == "begin"
        self.has_records = isinstance(state, stead.RecordState)

    def run(self) -> bytes:
        """Takes the steps, and returns the body."""
        for step in self.steps[self.is_streamed:]:
            self.take(step)
        only_reads = self.steps[-1] == "read" and not self.has_records
        return json.dumps((self.state.read() if only_reads else self.state.value).get("paid", 0)).encode()

    def stream(self) -> Iterator[bytes]:
        yield b"begun "
        yield self.run()

    def take(self, step: str) -> None:
        cycle: list[Any] = []
        cycle.append(cycle)
        changes = {
            "pay": lambda: {"amount": 1}, "infinity": lambda: {"amount": math.inf}, "date": lambda: {"extra": datetime.date.today()},
            "cycle": lambda: {"extra": cycle}, "large": lambda: {"extra": "x" * 17_000_000},
        }
        if step in changes and self.has_records:
            self.state.add(changes[step]())
        elif step in changes:
            apply(self.state.value, changes[step]())
        elif step in ("refuse", "meddle", "half"):
            with suppress(ValueError, TypeError):
                self.state.add({"step": step, "amount": 1})
        elif step in ("save", "undo", "read"):
            if step != "read" or not self.has_records:
                getattr(self.state, step)()
        elif step == "scribble":
            self.state.read()["paid"] += 1
        elif step in ("abort", "redirect"):
            self.fail(409 if step == "abort" else 303)
        elif step in ("raise", "handled"):
            raise Handled() if step == "handled" else RuntimeError("the handler fails")
        else:
            self.status = int(step)


def serve_wsgi(app: Any) -> None:
    from gunicorn.app.base import BaseApplication
    whole, by_records = stead.WSGI(app), stead.WSGI(app, records)

    class Server(BaseApplication):
        def load_config(self) -> None:
            self.cfg.set("bind", "127.0.0.1:" + sys.argv[1])
            self.cfg.set("threads", 4)
            self.cfg.set("keepalive", 0)  # before version 22, gunicorn sends a body after the response to HEAD

        def load(self) -> Any:
            return lambda environ, start: (by_records if "/records/" in environ["PATH_INFO"] else whole)(environ, start)

    Server().run()


def serve_asgi(app: Any) -> None:
    import uvicorn
    whole, by_records = stead.ASGI(app), stead.ASGI(app, records)

    async def choose(scope: Any, receive: Any, send: Any) -> None:
        await (by_records if "/records/" in scope["path"] else whole)(scope, receive, send)

    uvicorn.run(choose, port=int(sys.argv[1]), lifespan="off", access_log=False)
