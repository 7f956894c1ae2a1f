"""Middleware for WSGI applications (PEP 3333), such as those of Flask and Django."""
from __future__ import annotations

from contextlib import ExitStack, closing
from http import HTTPStatus
from typing import Any, Callable, Iterable, Iterator

from . import frameworks
from .middleware import Stack
from .records import Records
from .replica import PATH, warm
from .requests import locked
from .response import Fields, Response
from .settled import Settled
from .visits import Visit, visiting


class WSGI:
    """Wraps an application. environ["stead.state"] is the State of the request's sharding key, or, with records, the RecordState.

    Requests of one key run one after another until their responses begin. What they change is replicated before that, or undone if they
    raise an exception.
    """

    def __init__(self, app: Callable[..., Iterable[bytes]], records: Records | None = None) -> None:
        self.app, self.records, self.stack = app, records, Stack(app)

    def __call__(self, environ: dict[str, Any], start_response: Callable[..., Any]) -> Iterable[bytes]:
        if "HTTP_STEAD_KEY" not in environ:
            return self.app(environ, start_response)  # for example a health check
        if environ.get("PATH_INFO") == PATH:
            return self.warm(environ, start_response)
        frameworks.watch()
        self.stack.watch()
        key, copy, settled = environ["HTTP_STEAD_KEY"], environ.get("HTTP_STEAD_STATE"), Settled.parse(environ.get("HTTP_STEAD_SETTLED"))
        settled.undo_discarded(key, copy)
        with closing(ExitStack()) as turn:
            state = turn.enter_context(locked(key, copy, self.records))
            environ["stead.state"] = state
            with visiting(state) as visit:
                response = WSGIResponse(visit, environ["REQUEST_METHOD"], settled, start_response, turn.close)
                body = self.app(environ, response.start)
                try:
                    return response.wrap(body)
                except BaseException:
                    close(body)
                    raise

    def warm(self, environ: dict[str, Any], start_response: Callable[..., Any]) -> Iterable[bytes]:
        headers = {name[5:].replace("_", "-").title(): value for name, value in environ.items() if name.startswith("HTTP_STEAD_")}
        status = HTTPStatus(warm(headers, environ["wsgi.input"].read(int(environ.get("CONTENT_LENGTH") or 0)), self.records))
        start_response(f"{status.value} {status.phrase}", [])
        return []


class WSGIResponse(Response):
    """Holds status and headers back until the application has made the first part of the body."""

    def __init__(self, visit: Visit, method: str, settled: Settled, start_response: Callable[..., Any],
                 end_turn: Callable[[], None]) -> None:
        super().__init__(visit, method, settled)
        self.start_response, self.end_turn = start_response, end_turn
        self.head: tuple[Any, ...] = ()  # the arguments of start, until the server gets them
        self.has_begun = False  # the server has got them
        self.has_output = False  # the application cannot replace the response
        self.kept = b""  # what it has written, and is not counted yet
        self.unsent = b""  # what is counted, but waits for the next part: the start_response of some middleware returns no write

    def start(self, status: str, headers: Fields, exc_info: Any = None) -> Callable[[bytes], None]:
        """Is the application's start_response."""
        if exc_info:
            self.visit.undo()
            if self.has_output:
                raise exc_info[1].with_traceback(exc_info[2])
        elif self.head or self.has_begun:
            raise AssertionError("start_response was called again without exc_info")
        self.measure(int(status[:3]), headers)
        self.head = (status, headers, exc_info) if exc_info else (status, headers)
        if self.has_begun:
            self.begin(carries_change=False)  # the server knows whether it has sent the headers
        return self.write

    def write(self, data: bytes) -> None:
        """Passes on what the application writes. The end of the response waits for it to return: it may still change the state."""
        self.kept, self.has_output = self.kept + data, True
        if len(self.kept) < self.missing:
            part = self.next_part(b"")
            if self.server_write:
                self.server_write(part)
            else:
                self.unsent = part

    def wrap(self, body: Iterable[bytes]) -> Iterable[bytes]:
        """Begins the response, and returns the body for the server."""
        if type(body) in (list, tuple) and not self.has_begun:  # servers take Content-Length from a list with one part
            first, *rest = body or [b""]
            return [self.next_part(first), *rest]
        chunks = iter(body)
        if self.has_begun:
            return Body(self.relay([], chunks), body)
        chunk = next((chunk for chunk in chunks if chunk or self.head), None)
        first = self.next_part(b"" if chunk is None else chunk)
        return Body(self.relay([first] if first or chunk is not None else [], chunks), body)

    def relay(self, first: list[bytes], chunks: Iterator[bytes]) -> Iterator[bytes]:
        """Yields the body. It ends when changes that were made meanwhile are replicated."""
        try:
            yield from first
            for chunk in chunks:
                yield self.next_part(chunk)
            if self.kept or self.unsent:
                yield self.next_part(b"")
            if self.has_late_change(self.missing > 0):
                self.state.flush()
        except Exception:
            self.visit.undo()
            raise

    def next_part(self, chunk: bytes) -> bytes:
        """Returns what the server gets for a part of the body."""
        part, self.kept = self.kept + chunk, b""
        is_last = self.count(part)
        if not self.has_begun:
            self.begin(self.has_body)
            part = self.prefix + part
        elif is_last and self.has_late_change(True):
            self.state.flush()
        part, self.unsent = self.unsent + part, b""
        self.has_output = self.has_output or bool(part)
        return part

    def begin(self, carries_change: bool) -> None:
        """Gives the server the headers, and lets the key's next request run."""
        if not self.head:
            raise AssertionError("the application has not called start_response")
        (status, headers, *exc_info), self.head = self.head, ()
        self.conclude(int(status[:3]))
        if not carries_change and not self.state.is_undone:
            self.state.flush()
        headers = self.announce(headers, carries_change)
        try:
            self.server_write = self.start_response(status, headers, *exc_info)
        except BaseException:
            if self.prefix:
                self.state.abandon()  # the change will not reach the sidecar
            raise
        self.has_begun = True
        self.end_turn()


class Body:
    """The parts of a body. Unlike a generator, it closes the application's iterable even if the server has not asked for a part."""

    def __init__(self, parts: Iterator[bytes], source: Iterable[bytes]) -> None:
        self.parts, self.source = parts, source

    def __iter__(self) -> Iterator[bytes]:
        return self

    def __next__(self) -> bytes:
        try:
            return next(self.parts)
        except BaseException:
            self.close()
            raise

    def close(self) -> None:
        source, self.source = self.source, ()
        close(source)


def close(body: Iterable[bytes]) -> None:
    if hasattr(body, "close"):
        body.close()
