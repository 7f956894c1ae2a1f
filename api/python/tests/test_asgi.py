"""stead.ASGI keeps the ASGI specification: a server gets the same messages with and without it."""
from __future__ import annotations

import asyncio
from typing import Any

import stead

from .case import Test


def start(*headers: tuple[bytes, bytes], status: int = 200, **more: Any) -> dict[str, Any]:
    return {"type": "http.response.start", "status": status, "headers": list(headers), **more}


def part(body: bytes, more: bool = False) -> dict[str, Any]:
    return {"type": "http.response.body", "body": body, "more_body": more}


RESPONSES = {
    "one part": [start((b"content-length", b"1"), (b"set-cookie", b"a=\xff"), (b"set-cookie", b"b=2")), part(b"a")],
    "several parts": [start(), part(b"", True), part(b"a", True), part(b"")],
    "no content": [start(status=204), part(b"")],
    "trailers": [start(trailers=True), part(b"a"), {"type": "http.response.trailers", "headers": [(b"x-sum", b"1")]}],
    "early hint": [{"type": "http.response.early_hint", "links": [b"</a>"]}, start(), part(b"a")],
    "push": [start(), {"type": "http.response.push", "path": "/a", "headers": []}, part(b"a")],
    "file": [start((b"content-length", b"7")), {"type": "http.response.pathsend", "path": "/a"}],
    "two starts": [start(), start(status=404)],
}


class TestContract(Test):
    def serve(self, app: Any, sent: list[Any], **scope: Any) -> None:
        async def send(message: Any) -> None:
            sent.append(message)

        asyncio.run(stead.ASGI(app)({**self.scope(), **scope}, None, send))

    def release(self, sent: list[Any]) -> list[Any]:
        """Returns the messages without what is for the sidecar."""
        at = next(i for i, message in enumerate(sent) if message["type"] == "http.response.start")
        headers = {name.decode(): value.decode("latin-1") for name, value in sent[at]["headers"]}
        length = int(headers.get("stead-state-length", 0))
        if length:
            sent[at + 1] = {**sent[at + 1], "body": self.sidecar.release(headers, sent[at + 1]["body"])}
        sent[at]["headers"] = [(name, b"%d" % (int(value) - length) if name == b"content-length" else value)
                               for name, value in sent[at]["headers"] if not name.startswith(b"stead-")]
        return sent

    def test_same_as_without(self) -> None:
        for name, messages in RESPONSES.items():
            async def app(scope: Any, _receive: Any, send: Any) -> None:
                scope["stead.state"].value["last"] = name + scope["method"]
                for message in messages:
                    await send(message)

            for method in "GET", "HEAD":
                with self.subTest(name, method=method):
                    sent: list[Any] = []
                    self.serve(app, sent, method=method)
                    self.assertEqual(self.release(sent), messages)
                    self.assertEqual(self.sidecar.text, f'{{"last":"{name}{method}"}}')

    def test_event_stream_begins_before_its_first_event(self) -> None:
        sent: list[Any] = []

        async def app(scope: Any, _receive: Any, send: Any) -> None:
            await send(start((b"content-type", b"text/event-stream")))
            self.assertEqual([message["type"] for message in sent], ["http.response.start", "http.response.body"])
            scope["stead.state"].value["n"] = 1
            await send(part(b"data: 1\n\n", True))
            self.assertEqual(self.sidecar.text, '{"n":1}')

        self.serve(app, sent)

    def test_last_byte_waits_for_changes(self) -> None:
        async def app(scope: Any, _receive: Any, send: Any) -> None:
            await send(start((b"content-length", b"2")))
            await send(part(b"a", True))
            scope["stead.state"].value["n"] = 1
            await send(part(b"b", True))
            self.assertEqual(self.sidecar.text, '{"n":1}')

        self.serve(app, [])

    def test_lifespan(self) -> None:
        async def app(scope: Any, _receive: Any, send: Any) -> None:
            await send(scope)

        sent: list[Any] = []
        self.serve(app, sent, type="lifespan", headers=[])
        self.assertNotIn("stead.state", sent[0])
