"""What a handler has changed before an exception is undone, also if its framework turns the exception into a response."""
from __future__ import annotations

import sys
from contextlib import contextmanager, suppress
from contextvars import ContextVar
from typing import Any, Iterator

from .keystate import KeyState

FRAMEWORKS = ("django.core.signals", "flask")  # modules whose signal got_request_exception reports exceptions that nothing has handled

_current: ContextVar[KeyState | None] = ContextVar("stead.state", default=None)


@contextmanager
def undoing(state: KeyState) -> Iterator[None]:
    """Undoes what is not saved if the block raises an exception, or if a framework reports one."""
    token = _current.set(state)
    try:
        yield
    except BaseException:
        state.undo()
        raise
    finally:
        _current.reset(token)


def watch_frameworks() -> None:
    """Has the frameworks that the program has imported report exceptions."""
    for name in FRAMEWORKS:
        with suppress(KeyError, RuntimeError):  # Flask before 2.3 has signals only if blinker is installed
            sys.modules[name].got_request_exception.connect(_undo)


def _undo(sender: Any = None, **_: Any) -> None:
    state = _current.get()
    if state:
        state.undo()
