"""Frameworks turn a handler's exception into a response. This module has them note the exception in the request's Visit.

They have no public hook for the exceptions that they handle, so the module wraps their functions. The wrappers change no result.
"""
from __future__ import annotations

import functools
import sys
from contextlib import suppress
from typing import Any, Callable

from .visits import current


def watch() -> None:
    """Watches the frameworks that the program has imported since the last call."""
    for name in tuple(_unwatched):
        module = sys.modules.get(name)
        if module is None or getattr(module.__spec__, "_initializing", False):  # another thread is importing it
            continue
        attach = _unwatched.pop(name, None)
        if attach:
            attach(module)


def _note() -> None:
    visit = current.get()
    if visit:
        visit.has_raised = True


def _undo(sender: Any = None, **_: Any) -> None:
    """Receives the signal for an exception that the program does not handle. That is a failure, whatever the error page's status."""
    visit = current.get()
    if visit:
        visit.undo()


def _note_exceptions(owner: Any, name: str) -> None:
    """Wraps a function through which a handler's exceptions pass."""
    function = getattr(owner, name)

    @functools.wraps(function)
    def noting(*args: Any, **kwargs: Any) -> Any:
        try:
            return function(*args, **kwargs)
        except Exception:
            _note()
            raise
    setattr(owner, name, noting)


def _note_calls(owner: Any, name: str) -> None:
    """Wraps a function that the framework calls only after an exception."""
    function = getattr(owner, name)

    @functools.wraps(function)
    def noting(*args: Any, **kwargs: Any) -> Any:
        _note()
        return function(*args, **kwargs)
    setattr(owner, name, noting)


def _watch_flask(flask: Any) -> None:
    for name in "preprocess_request", "dispatch_request", "finalize_request":  # not handle_user_exception: extensions replace that
        _note_exceptions(flask.Flask, name)
    with suppress(RuntimeError):  # Flask before 2.3 has signals only if blinker is installed
        flask.got_request_exception.connect(_undo)


def _watch_django(base: Any) -> None:
    _note_calls(base.BaseHandler, "process_exception_by_middleware")  # exceptions of views
    _note_calls(sys.modules["django.core.handlers.exception"], "response_for_exception")  # those of middleware
    sys.modules["django.core.signals"].got_request_exception.connect(_undo)


class _ErrorHandlers(dict[Any, Any]):
    """Starlette's error handlers, by status or by class. Starlette looks a handler up only after an exception."""

    def __getitem__(self, key: Any) -> Any:
        _note()
        return super().__getitem__(key)

    def get(self, key: Any, default: Any = None) -> Any:
        _note()
        return super().get(key, default)


def _watch_starlette(exceptions: Any) -> None:
    call = exceptions.ExceptionMiddleware.__call__

    @functools.wraps(call)
    async def noting(self: Any, scope: Any, receive: Any, send: Any) -> None:
        if not isinstance(self._exception_handlers, _ErrorHandlers):
            self._status_handlers = _ErrorHandlers(self._status_handlers)
            self._exception_handlers = _ErrorHandlers(self._exception_handlers)
        try:
            await call(self, scope, receive, send)
        except Exception:
            _note()  # a middleware may turn it into a response, or end a stream as if that were complete
            raise
    exceptions.ExceptionMiddleware.__call__ = noting


_unwatched: dict[str, Callable[[Any], None]] = {
    "flask": _watch_flask,
    "django.core.handlers.base": _watch_django,
    "rest_framework.views": lambda views: _note_calls(views.APIView, "handle_exception"),
    "starlette.middleware.exceptions": _watch_starlette,
}
