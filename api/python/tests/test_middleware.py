"""An exception in a middleware undoes its request's change, also if another middleware turns it into a response."""
from __future__ import annotations

import asyncio
import functools
import importlib.util
import unittest
from typing import Any, Iterable, Iterator

import stead

from .case import Test


class Refusal(Exception):
    pass


def pay_wsgi(environ: Any, start_response: Any) -> Iterable[bytes]:
    environ["stead.state"].value["a"] -= 30
    start_response("402 Payment Required", [])  # a response of the handler keeps the change
    return [b""]


def audit_wsgi(app: Any, environ: Any, start_response: Any) -> Iterable[bytes]:
    list(app(environ, lambda *_: None))
    raise Refusal


def audit_global(environ: Any, start_response: Any) -> Iterable[bytes]:
    return audit_wsgi(pay_wsgi, environ, start_response)


class LazyAudit:
    __slots__ = ("inner",)

    def __init__(self, inner: Any) -> None:
        self.inner = inner

    def __call__(self, environ: Any, start_response: Any) -> Iterator[bytes]:
        yield from self.inner(environ, lambda *_: None)
        raise Refusal


def pages_wsgi(inner: Any) -> Any:
    def pages(environ: Any, start_response: Any) -> Iterable[bytes]:
        head: list[Any] = []
        try:
            body = list(inner(environ, lambda *arguments: head.extend(arguments)))
        except Refusal:
            head, body = ["409 Conflict", []], [b""]
        start_response(*head)
        return body
    return pages


async def respond(send: Any, status: int) -> None:
    await send({"type": "http.response.start", "status": status, "headers": []})
    await send({"type": "http.response.body"})


async def pay_asgi(scope: Any, receive: Any, send: Any) -> None:
    scope["stead.state"].value["a"] -= 30
    await respond(send, 402)


class Audit:
    def __init__(self, app: Any) -> None:
        self.app = app

    async def __call__(self, scope: Any, receive: Any, send: Any) -> None:
        await self.app(scope, receive, asyncio.Queue().put)
        raise Refusal


def pages_asgi(inner: Any) -> Any:
    async def pages(scope: Any, receive: Any, send: Any) -> None:
        try:
            return await inner(scope, receive, send)
        except Refusal:
            pass
        await respond(send, 409)
    return pages


class TestMiddleware(Test):
    def setUp(self) -> None:
        super().setUp()
        self.sidecar.text = '{"a":100}'

    def assert_undone(self, status: Any, want: Any) -> None:
        """Checks that the next write begins with the former state, and keeps its change behind the same middleware."""
        self.assertEqual(status, want)
        self.assertEqual(self.wsgi(stead.WSGI(pages_wsgi(pay_wsgi)), "POST")[0][:3], "402")
        self.assertEqual(self.sidecar.text, '{"a":70}')
        self.sidecar.undo()
        self.sidecar.text = '{"a":100}'

    def test_wsgi(self) -> None:
        stacks = {
            "class": stead.WSGI(pages_wsgi(LazyAudit(pay_wsgi))),
            "function": stead.WSGI(pages_wsgi(audit_global)),
            "partial": stead.WSGI(pages_wsgi(functools.partial(audit_wsgi, pay_wsgi))),
            "outside": pages_wsgi(LazyAudit(stead.WSGI(pay_wsgi))),
        }
        for name, app in stacks.items():
            with self.subTest(name):
                self.assert_undone(self.wsgi(app, "POST")[0], "409 Conflict")

    def test_asgi(self) -> None:
        for name, app in {"inside": stead.ASGI(pages_asgi(Audit(pay_asgi))), "outside": pages_asgi(Audit(stead.ASGI(pay_asgi)))}.items():
            with self.subTest(name):
                self.assert_undone(self.asgi(app, "POST")[0], 409)

    def test_handler_that_a_middleware_cancels(self) -> None:
        async def hang(scope: Any, receive: Any, send: Any) -> None:
            scope["stead.state"].value["a"] -= 30
            await asyncio.Event().wait()

        async def limit(scope: Any, receive: Any, send: Any) -> None:
            running = asyncio.ensure_future(hang(scope, receive, send))
            await asyncio.sleep(0)
            running.cancel()
            await asyncio.wait([running])
            await respond(send, 504)

        self.assert_undone(self.asgi(stead.ASGI(limit), "POST")[0], 504)

    @unittest.skipUnless(importlib.util.find_spec("starlette"), "Starlette is not installed")
    def test_starlette(self) -> None:
        from starlette.applications import Starlette
        from starlette.middleware import Middleware
        from starlette.middleware.base import BaseHTTPMiddleware
        from starlette.responses import Response
        from starlette.routing import Mount

        async def audit(request: Any, call_next: Any) -> Any:
            await call_next(request)
            raise Refusal

        async def pages(request: Any, call_next: Any) -> Any:
            try:
                return await call_next(request)
            except Refusal:
                return Response(status_code=409)

        layers = [Middleware(BaseHTTPMiddleware, dispatch=pages), Middleware(BaseHTTPMiddleware, dispatch=audit)]
        routes = [Mount("", pay_asgi)]
        stacks = {
            "application": stead.ASGI(Starlette(routes=routes, middleware=layers)),
            "mounted": stead.ASGI(Starlette(routes=[Mount("", Starlette(routes=routes, middleware=layers))])),
            "outside": Starlette(routes=routes, middleware=[*layers, Middleware(stead.ASGI)]),
        }
        for name, app in stacks.items():
            async def complete(scope: Any, _receive: Any, send: Any) -> None:
                await app({**scope, "path": "/"}, asyncio.Queue().get, send)

            with self.subTest(name):
                self.assert_undone(self.asgi(complete, "POST")[0], 409)
