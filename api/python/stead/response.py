"""What responses of WSGI and ASGI have in common: a change of the state precedes the body, and later changes delay its end."""
from __future__ import annotations

import math
import zlib
from typing import Iterable

from .settled import Settled
from .visits import Visit

Fields = list[tuple[str, str]]

SAFE_METHODS = ("GET", "HEAD", "OPTIONS", "TRACE")
UNDONE = "Stead-Undone", "yes"  # has the sidecar end the key's sockets and streams before they show the change


class Response:
    """The response to a request that has a state."""

    def __init__(self, visit: Visit, method: str, settled: Settled) -> None:
        self.visit, self.state, self.method, self.settled = visit, visit.state, method, settled
        self.has_body = True
        self.missing: float = math.inf  # bytes of the application's body, until the client has the whole response
        self.prefix = b""  # the change that precedes the body
        self.reports_undo = False  # the state was undone before the response began

    def measure(self, status: int, fields: Iterable[tuple[str, str]]) -> None:
        """Notes how long the body is."""
        self.has_body = self.method != "HEAD" and status >= 200 and status not in (204, 304)
        lengths = [int(value) for name, value in fields if name.lower() == "content-length"]
        self.missing = min(lengths, default=math.inf) if self.has_body else 0

    def conclude(self, status: int) -> None:
        """Finds what the request has changed, or undoes it. An exception that has become a redirect or a success is no failure."""
        has_raised, self.visit.has_raised = self.visit.has_raised, False
        if has_raised and status >= 400:
            self.visit.undo()
        elif not self.state.is_undone:
            self.visit.has_changed()

    def announce(self, fields: Fields, carries_change: bool) -> Fields:
        """Returns the header for the sidecar, and sets prefix. Unless the response carries the change, the caller has saved it."""
        self.reports_undo = self.state.is_undone
        if self.reports_undo:
            return [*fields, UNDONE]
        change = self.state.take() if carries_change else None
        if change and self.method not in SAFE_METHODS:
            self.state.carried = self.settled.writes, change.number
        if change:
            self.prefix = bytes(change.text)
            fields = [(name, str(int(value) + len(self.prefix)) if name.lower() == "content-length" else value) for name, value in fields]
            fields += [(change.header, str(len(self.prefix))), ("Stead-State-Checksum", str(zlib.crc32(self.prefix)))]
        return [*fields, ("Stead-State", self.state.version)]

    def count(self, part: bytes) -> bool:
        """Counts a part of the body. Reports whether the client has the whole response with it."""
        was_missing, self.missing = self.missing, self.missing - len(part)
        return was_missing > 0 >= self.missing

    def has_late_change(self, is_awaited: bool) -> bool:
        """Reports whether the state must be saved. is_awaited says that the client does not have the whole response yet."""
        if self.visit.has_raised:
            self.visit.undo()
        if self.state.is_undone:
            return is_awaited and not self.reports_undo  # saving fails then, and breaks the response off
        return self.visit.has_changed()
