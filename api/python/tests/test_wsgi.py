"""stead.WSGI keeps PEP 3333: behind the server of the standard library, a client gets the same with and without it."""
from __future__ import annotations

import io
import sys
from typing import Any, Callable, Iterable, Iterator
from wsgiref.handlers import SimpleHandler
from wsgiref.util import setup_testing_defaults
from wsgiref.validate import validator

import stead

from .case import Test

TEXT = [("Content-Type", "text/plain")]  # shared by all responses, as applications do
events: list[str] = []  # what the application has noticed


class Parts:
    """A body that is not a generator. Exceptions among its parts are raised."""

    def __init__(self, *parts: Any) -> None:
        self.parts = iter(parts)

    def __iter__(self) -> Iterator[bytes]:
        return self

    def __next__(self) -> bytes:
        part: bytes | Exception = next(self.parts)
        if isinstance(part, Exception):
            raise part
        return part

    def close(self) -> None:
        events.append("closed")


def returning(make: Callable[[], Iterable[bytes]], status: str = "200 OK", headers: Any = TEXT) -> Any:
    def app(_environ: Any, start_response: Any) -> Iterable[bytes]:
        start_response(status, headers)
        return make()
    return app


def failing_after(*parts: bytes, writes: bool = False) -> Any:
    def app(_environ: Any, start_response: Any) -> Iterable[bytes]:
        write = start_response("200 OK", list(TEXT))
        for part in parts:
            if writes:
                write(part)
            else:
                yield part
        try:
            raise OSError("broken")
        except OSError:
            start_response("500 Error", list(TEXT), sys.exc_info())
            events.append("replaced")
            yield b"error page"
    return app


def writing(length: int | None) -> Any:
    def app(environ: Any, start_response: Any) -> Iterable[bytes]:
        write = start_response("200 OK", TEXT + ([("Content-Length", str(length))] if length else []))
        write(b"one ")
        events.append(f"sent: {environ['test.out'].getvalue().endswith(b'one ')}")
        write(b"two")
        return [] if length else [b" three"]
    return app


def starting_twice(_environ: Any, start_response: Any) -> Iterable[bytes]:
    start_response("200 OK", list(TEXT))
    start_response("404 Not Found", list(TEXT))
    return [b"second"]


def overriding_method(environ: Any, start_response: Any) -> Iterable[bytes]:
    environ["REQUEST_METHOD"] = "POST"
    start_response("200 OK", list(TEXT))
    return []


APPS = {
    "one part": returning(lambda: [b"a"]),
    "several parts": returning(lambda: (b"a", b"", b"b")),
    "no part": returning(list),
    "no content": returning(list, "204 No Content", []),
    "iterable": returning(lambda: Parts(b"", b"a", b"b")),
    "empty iterable": returning(Parts),
    "with a length": returning(lambda: Parts(b"a", b"b"), headers=TEXT + [("Content-Length", "2")]),
    "first part fails": returning(lambda: Parts(OSError())),
    "second part fails": returning(lambda: Parts(b"a", OSError())),
    "text for bytes": returning(lambda: Parts("a")),
    "header of the connection": returning(lambda: [b"a"], headers=TEXT + [("Connection", "close")]),
    "early error": failing_after(),
    "error after an empty part": failing_after(b""),
    "late error": failing_after(b"a"),
    "error after write": failing_after(b"a", writes=True),
    "write": writing(None),
    "write with a length": writing(7),
    "two starts": starting_twice,
    "no start": lambda *_: Parts(b"a"),
    "changed environ": overriding_method,
}


def changing(app: Any) -> Any:
    def change(environ: Any, start_response: Any) -> Any:
        value = environ["stead.state"].value
        value["n"] = value.get("n", 0) + 1
        return app(environ, start_response)
    return change


class TestContract(Test):
    def serve(self, app: Any, method: str) -> Any:
        """Returns what the client gets, and what the application has noticed."""
        out = io.BytesIO()
        environ: dict[str, Any] = {"REQUEST_METHOD": method, "QUERY_STRING": "", "test.out": out, **self.environ()}
        setup_testing_defaults(environ)
        events.clear()
        handler = SimpleHandler(io.BytesIO(), out, io.StringIO(), environ)
        handler.run(lambda environ, start: app(environ, lambda status, fields, *error: start(status, fields[:], *error)))  # it adds fields
        head, _, body = out.getvalue().partition(b"\r\n\r\n")
        status, *lines = head.decode().lower().split("\r\n")
        headers = dict(line.split(": ", 1) for line in lines)
        released = self.sidecar.release(headers, body)
        if "content-length" in headers:
            headers["content-length"] = str(len(released))
        if not released:
            headers.pop("content-length", None)  # with a change, the server sees a body
        return status, {name: value for name, value in headers.items() if not name.startswith(("stead-", "date"))}, released, events[:]

    def test_same_as_without(self) -> None:
        for name, app in APPS.items():
            for method in "GET", "HEAD":
                with self.subTest(name, method=method):
                    plain = self.serve(app, method)
                    if method == "HEAD" and "write" in name:
                        continue  # its headers are the whole response, so they wait for the application
                    self.assertEqual(self.serve(stead.WSGI(app), method), plain)
                    stored = self.sidecar.writes
                    self.assertEqual(self.serve(stead.WSGI(changing(app)), method), plain)
                    if plain[0].startswith("http/1.0 2"):
                        self.assertEqual(self.sidecar.writes, stored + 1)
                    elif method == "GET":
                        self.assertEqual(self.sidecar.writes, stored)
        self.assertEqual(TEXT, [("Content-Type", "text/plain")])

    def test_validator_on_both_sides(self) -> None:
        for name in "one part", "several parts", "no content", "iterable", "with a length", "early error", "write", "write with a length":
            with self.subTest(name):
                app = validator(APPS[name])
                self.assertEqual(self.serve(validator(stead.WSGI(changing(app))), "GET"), self.serve(app, "GET"))

    def test_close_without_a_part(self) -> None:
        events.clear()
        body: Any = stead.WSGI(APPS["iterable"])({"REQUEST_METHOD": "GET", **self.environ()}, lambda *_: None)
        body.close()
        self.assertEqual(events, ["closed"])

    def test_last_byte_waits_for_changes(self) -> None:
        def app(environ: Any, start_response: Any) -> Iterable[bytes]:
            start_response("200 OK", [("Content-Length", "2")])
            yield b"a"
            environ["stead.state"].value["late"] = True
            yield b"b"

        body = iter(stead.WSGI(app)({"REQUEST_METHOD": "GET", **self.environ()}, lambda *_: None))
        self.assertEqual((next(body), next(body), self.sidecar.text), (b"a", b"b", '{"late":true}'))
