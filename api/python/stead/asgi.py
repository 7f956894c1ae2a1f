"""Middleware for ASGI applications, such as those of Starlette and FastAPI."""
from __future__ import annotations

import asyncio
import sys
from typing import Any, Awaitable, Callable

from . import frameworks
from .middleware import Stack
from .records import Records
from .replica import PATH, warm
from .requests import aload
from .response import Fields, Response
from .settled import Settled
from .visits import Visit, visiting

Message = dict[str, Any]  # of ASGI
Send = Callable[[Message], Awaitable[None]]

BODY = "http.response.body"
FILES = ("http.response.pathsend", "http.response.zerocopysend")  # extensions that send a body, too


class ASGI:
    """Wraps an application. scope["stead.state"] is the State of the request's sharding key, or, with records, the RecordState.

    What a request changes is replicated before its response begins, or undone if it raises an exception. For WebSockets, await asave()
    before you send what has changed.
    """

    def __init__(self, app: Callable[..., Awaitable[None]], records: Records | None = None) -> None:
        self.app, self.records, self.stack = app, records, Stack(app)

    async def __call__(self, scope: dict[str, Any], receive: Callable[[], Awaitable[Message]], send: Send) -> None:
        headers = {name.lower(): value for name, value in scope.get("headers", [])}
        if b"stead-key" not in headers:
            return await self.app(scope, receive, send)  # for example a health check
        if scope["type"] == "http" and scope.get("path") in (PATH, scope.get("root_path", "") + PATH):
            return await self.warm(headers, receive, send)
        key, copy = headers[b"stead-key"].decode(), headers.get(b"stead-state", b"").decode()
        settled = Settled.parse(headers.get(b"stead-settled", b"").decode())
        settled.undo_discarded(key, copy)
        state = await aload(key, copy, self.records)
        scope = {**scope, "stead.state": state}
        frameworks.watch()
        self.stack.watch()
        with visiting(state) as visit:
            if scope["type"] != "http":
                return await self.app(scope, receive, send)
            response = ASGIResponse(visit, scope["method"], settled, send)
            await self.app(scope, receive, response.send)
            if not response.has_begun:
                visit.undo()  # the server responds with an error

    async def warm(self, headers: dict[bytes, bytes], receive: Callable[[], Awaitable[Message]], send: Send) -> None:
        body, more = bytearray(), True
        while more:
            message = await receive()
            body += message.get("body", b"")
            more = message.get("more_body", False)
        names = {name.decode().title(): value.decode() for name, value in headers.items() if name.startswith(b"stead-")}
        status = await asyncio.to_thread(warm, names, bytes(body), self.records)
        await send({"type": "http.response.start", "status": status, "headers": []})
        await send({"type": BODY})


class ASGIResponse(Response):
    """Puts a change of the state in front of the body."""

    def __init__(self, visit: Visit, method: str, settled: Settled, send: Send) -> None:
        super().__init__(visit, method, settled)
        self.relay = send
        self.start: Message = {}  # held back until the body begins
        self.fields: Fields = []  # its headers
        self.has_begun = False
        self.is_early = False  # the response has begun before the application's first part

    async def send(self, message: Message) -> None:
        """Is the application's send."""
        if message["type"] == "http.response.start" and not self.start:
            await self.hold(message)
        elif self.start and not self.has_begun:
            self.count(message.get("body", b""))
            await self.begin(message)
        else:
            if self.has_begun and message["type"] in (BODY, *FILES):
                await self.save_before(message)
            await self.relay(message)

    async def hold(self, start: Message) -> None:
        """Keeps the headers. Those of an event stream leave at once: its first event may come much later."""
        if start["status"] == 500 and sys.exc_info()[0]:
            self.visit.undo()  # Starlette sends its error page before it raises the exception again
        self.start = start
        self.fields = [(name.decode("latin-1"), value.decode("latin-1")) for name, value in start.get("headers", [])]
        self.measure(start["status"], self.fields)
        if self.has_body and any(name.lower() == "content-type" and value.startswith("text/event-stream") for name, value in self.fields):
            self.is_early = True
            await self.begin({"type": BODY, "body": b"", "more_body": True})

    async def begin(self, message: Message) -> None:
        """Sends the headers, and the first message after them with the change."""
        carries_change = self.has_body and message["type"] == BODY
        self.conclude(self.start["status"])
        if not carries_change and not self.state.is_undone:
            await self.state.aflush()
        fields = self.announce(self.fields, carries_change)
        if self.reports_undo and self.start["status"] < 400:
            fields = [*self.fields, ("Stead-State", "0")]  # its changes are undone with another request's: the sidecar refuses it
        headers = [((name.lower() if name.startswith("Stead-") else name).encode("latin-1"), value.encode("latin-1"))
                   for name, value in fields]
        try:
            await self.relay({**self.start, "headers": headers})
            self.has_begun = True
            await self.relay({**message, "body": self.prefix + message.get("body", b"")} if self.prefix else message)
        except BaseException:
            if self.prefix:
                self.state.abandon()  # the change may not reach the sidecar
            raise

    async def save_before(self, message: Message) -> None:
        """Replicates later changes before the first part of the body, and before the last one."""
        is_awaited, is_first, self.is_early = self.missing > 0, self.is_early, False
        is_last = self.count(message.get("body", b"")) or not message.get("more_body")
        if (is_first or is_last) and self.has_late_change(is_awaited):
            await self.state.aflush()
