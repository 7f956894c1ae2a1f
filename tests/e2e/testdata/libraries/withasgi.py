"""The steps in plain ASGI: python3 withasgi.py PORT"""
from __future__ import annotations

from typing import Any

from steps import Handled, Steps, serve_asgi


class Abort(Exception):
    """Its argument is a status."""


def fail(status: int) -> None:
    raise Abort(status)


async def app(scope: dict[str, Any], _receive: Any, send: Any) -> None:
    async def respond(status: int, body: bytes, more: bool = False) -> None:
        await send({"type": "http.response.start", "status": status, "headers": []})
        await send({"type": "http.response.body", "body": body, "more_body": more})

    if "stead.state" not in scope:
        return await respond(200, b"no key")
    steps = Steps(scope["stead.state"], scope["path"], fail)
    if steps.is_streamed:
        await respond(200, b"begun ", more=True)
        return await send({"type": "http.response.body", "body": steps.run()})
    try:
        body = steps.run()
    except (Abort, Handled) as error:
        status = error.args[0] if error.args else 422
        if status >= 400:
            scope["stead.state"].undo()  # ASGI has no way to report an exception that the application handles
        return await respond(status, b"")
    await respond(steps.status, body)


serve_asgi(app)
