"""Frameworks turn a handler's exception into a response. This module has them note the exception in the request's Visit.

They have no public hook for the exceptions that they handle, so the module wraps their functions. The wrappers change no result.
"""
from __future__ import annotations

import functools
import sys
from contextlib import suppress
from typing import Any, Callable

from .middleware import noting
from .visits import current, note_exception


def watch() -> None:
    """Watches the frameworks that the program has imported since the last call."""
    for name in tuple(_unwatched):
        module = sys.modules.get(name)
        if module is None or getattr(module.__spec__, "_initializing", False):  # another thread is importing it
            continue
        attach = _unwatched.pop(name, None)
        if attach:
            attach(module)


def _undo(sender: Any = None, **_: Any) -> None:
    """Receives the signal for an exception that the program does not handle. That is a failure, whatever the error page's status."""
    visit = current.get()
    if visit:
        visit.undo()


def _note_calls(owner: Any, name: str) -> None:
    """Wraps a function that the framework calls only after an exception."""
    function = getattr(owner, name)

    @functools.wraps(function)
    def called(*args: Any, **kwargs: Any) -> Any:
        note_exception()
        return function(*args, **kwargs)
    setattr(owner, name, called)


def _watch_flask(flask: Any) -> None:
    for name in "preprocess_request", "dispatch_request", "finalize_request":  # not handle_user_exception: extensions replace that
        setattr(flask.Flask, name, noting(getattr(flask.Flask, name)))
    with suppress(RuntimeError):  # Flask before 2.3 has signals only if blinker is installed
        flask.got_request_exception.connect(_undo)


def _watch_django(base: Any) -> None:
    _note_calls(base.BaseHandler, "process_exception_by_middleware")  # exceptions of views
    _note_calls(sys.modules["django.core.handlers.exception"], "response_for_exception")  # those of middleware
    sys.modules["django.core.signals"].got_request_exception.connect(_undo)


class _ErrorHandlers(dict[Any, Any]):
    """Starlette's error handlers, by status or by class. Starlette looks a handler up only after an exception."""

    def __getitem__(self, key: Any) -> Any:
        note_exception()
        return super().__getitem__(key)

    def get(self, key: Any, default: Any = None) -> Any:
        note_exception()
        return super().get(key, default)


def _watch_starlette(exceptions: Any) -> None:
    call = exceptions.ExceptionMiddleware.__call__

    @functools.wraps(call)
    async def watching(self: Any, scope: Any, receive: Any, send: Any) -> None:
        if not isinstance(self._exception_handlers, _ErrorHandlers):
            self._status_handlers = _ErrorHandlers(self._status_handlers)
            self._exception_handlers = _ErrorHandlers(self._exception_handlers)
        await call(self, scope, receive, send)
    exceptions.ExceptionMiddleware.__call__ = noting(watching)  # a middleware may end a stream as if that were complete


_unwatched: dict[str, Callable[[Any], None]] = {
    "flask": _watch_flask,
    "django.core.handlers.base": _watch_django,
    "rest_framework.views": lambda views: _note_calls(views.APIView, "handle_exception"),
    "starlette.middleware.exceptions": _watch_starlette,
}
