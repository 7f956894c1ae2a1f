"""Which request the running code belongs to, and what that request has done."""
from __future__ import annotations

from contextlib import contextmanager
from contextvars import ContextVar
from typing import Iterator

from .keystate import KeyState


class Visit:
    """One request's use of a state. The threads and tasks that a framework runs for the request share it."""

    def __init__(self, state: KeyState) -> None:
        self.state = state
        self.compared_uses = state.compared_uses  # when the request began
        self.has_read = False  # it has called read
        self.has_raised = False  # its framework or a middleware has caught an exception

    @property
    def is_unused(self) -> bool:
        """Whether the value was compared before the request began, and no code has got it since."""
        return self.state.uses == self.compared_uses

    @property
    def only_reads(self) -> bool:
        return self.has_read and self.is_unused

    def has_changed(self) -> bool:
        """Reports whether the state has a change that was not taken. That costs nothing if the request only reads."""
        return self.state.has_changed(compares=not self.only_reads)

    def undo(self) -> None:
        """Undoes the request's changes."""
        if not self.only_reads:
            self.state.undo()


current: ContextVar[Visit | None] = ContextVar("stead.visit", default=None)


def note_exception() -> None:
    """Notes that a framework or a middleware may turn an exception into the response to the running request."""
    visit = current.get()
    if visit:
        visit.has_raised = True


@contextmanager
def visiting(state: KeyState) -> Iterator[Visit]:
    """Runs a request's handler. Undoes what is not saved if the block raises an exception."""
    visit = Visit(state)
    token = current.set(visit)
    try:
        yield visit
    except BaseException:
        visit.undo()
        raise
    finally:
        current.reset(token)
