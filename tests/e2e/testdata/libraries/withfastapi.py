"""The steps in FastAPI: python3 withfastapi.py PORT"""
from __future__ import annotations

from typing import Any

from fastapi import FastAPI, HTTPException, Request, Response
from fastapi.responses import StreamingResponse

from steps import Handled, Steps, serve_asgi

app = FastAPI()
app.add_api_route("/", lambda: Response("no key"))
app.add_exception_handler(Handled, lambda _request, _error: Response(status_code=422))


def fail(status: int) -> None:
    raise HTTPException(status)


@app.middleware("http")
async def relay(request: Request, call_next: Any) -> Any:
    """With such a middleware, the handler runs in one task, and another task sends the response."""
    return await call_next(request)


@app.api_route("/{path:path}", methods=["GET", "HEAD", "POST"])
def handle(request: Request) -> Response:
    steps = Steps(request.scope["stead.state"], request.url.path, fail)
    return StreamingResponse(steps.stream()) if steps.is_streamed else Response(steps.run(), steps.status)


serve_asgi(app)
