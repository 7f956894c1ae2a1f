"""The steps in plain WSGI: python3 withwsgi.py PORT"""
from __future__ import annotations

import sys
from http import HTTPStatus
from typing import Any, Iterable

from steps import Handled, Steps, serve_wsgi


class Abort(Exception):
    """Its argument is a status."""


def fail(status: int) -> None:
    raise Abort(status)


def app(environ: dict[str, Any], start_response: Any) -> Iterable[bytes]:
    def start(status: int, *exc_info: Any) -> None:
        start_response(f"{status} {HTTPStatus(status).phrase}", [], *exc_info)

    if "stead.state" not in environ:
        start(200)
        return [b"no key"]
    steps = Steps(environ["stead.state"], environ["PATH_INFO"], fail)
    try:
        body = steps.stream() if steps.is_streamed else [steps.run()]
    except (Abort, Handled) as error:
        status = error.args[0] if error.args else 422
        start(status, sys.exc_info() if status >= 400 else None)  # PEP 3333 has exc_info for error pages
        return []
    start(steps.status)
    return body


serve_wsgi(app)
