"""A middleware around stead.WSGI or stead.ASGI may discard a response, and with it the change that the response carries.

Only the sidecar knows which changes have arrived. It says so in the header Stead-Settled of each request.
"""
from __future__ import annotations

from typing import NamedTuple

from .requests import peek


class Settled(NamedTuple):
    """What the sidecar had of a key when it sent a request."""

    writes: int  # unsafe requests that had ended
    change: int  # the number of the last one that was replicated

    @classmethod
    def parse(cls, header: str | None) -> Settled:
        writes, _, change = (header or "0.0").partition(".")
        return cls(int(writes), int(change))

    def undo_discarded(self, key: str, copy: str | None) -> None:
        """Gives the key's state up if a request has ended, and the change that its response has carried is missing."""
        state = peek(key)
        if state is None or state.copy != int(copy or 0):
            return
        writes_before, change = state.carried
        if writes_before < self.writes and change > self.change:
            state.abandon()
