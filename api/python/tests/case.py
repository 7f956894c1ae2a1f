"""What all tests of applications need."""
from __future__ import annotations

import asyncio
import types
import unittest
from typing import Any

import stead

from .sidecar import Sidecar


class Test(unittest.TestCase):
    def setUp(self) -> None:
        while stead.sidecar._idle:  # connections to the sidecar of an earlier test
            stead.sidecar._idle.pop().close()
        self.sidecar = Sidecar()
        self.addCleanup(self.sidecar.close)

    def request(self) -> Any:
        return types.SimpleNamespace(headers=self.sidecar.headers())

    def environ(self) -> dict[str, str]:
        return {"HTTP_" + name.upper().replace("-", "_"): value for name, value in self.sidecar.headers().items()}

    def scope(self, method: str = "GET") -> dict[str, Any]:
        headers = [(name.lower().encode(), value.encode()) for name, value in self.sidecar.headers().items()]
        return {"type": "http", "method": method, "headers": headers}

    def wsgi(self, app: Any, method: str = "GET", headers: dict[str, str] | None = None) -> tuple[str, bytes]:
        """Sends a request to a WSGI application, and returns what the client gets."""
        environ = {"REQUEST_METHOD": method}
        for name, value in (self.sidecar.headers() if headers is None else headers).items():
            environ["HTTP_" + name.upper().replace("-", "_")] = value
        started: list[Any] = []
        chunks = iter(app(environ, lambda *arguments: started.extend(arguments)))
        first = next(chunks)
        released = self.sidecar.release({name.lower(): value for name, value in started[1]}, first)
        return started[0], b"".join([released, *chunks])

    def asgi(self, app: Any, method: str = "GET") -> tuple[int, bytes]:
        """Does the same for an ASGI application."""
        start: dict[str, Any] = {}
        parts: list[bytes] = []

        async def send(message: Any) -> None:
            if message["type"] == "http.response.start":
                start.update(message)
            elif not parts:
                headers = {name.decode(): value.decode() for name, value in start["headers"]}
                parts.append(self.sidecar.release(headers, message.get("body", b"")))
            else:
                parts.append(message["body"])

        asyncio.run(app(self.scope(method), None, send))
        return start["status"], b"".join(parts)
