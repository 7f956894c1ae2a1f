"""States that are stored as a whole."""
from __future__ import annotations

import json
from typing import Any

from . import frameworks
from .flaws import dump_exactly
from .keystate import KeyState
from .readonly import freeze
from .visits import current


class State(KeyState):
    """The state of one sharding key: any value that JSON gives back as it is. All requests of the key get the same object."""

    def __init__(self, key: str, copy: int) -> None:
        super().__init__(key, copy)
        self._value: Any = {}
        self._frozen: tuple[bytearray | None, Any] = None, None  # a text, and what read returns for it

    @property
    def value(self) -> Any:
        """The value. A request that uses it may change it, so the whole value is written as JSON to find out."""
        self.uses += 1
        frameworks.watch()  # Django imports its views, and what they use, in the first request
        return self._value

    @value.setter
    def value(self, value: Any) -> None:
        self.uses += 1
        frameworks.watch()
        self._value = value

    def read(self) -> Any:
        """Returns a read-only copy of the value. The copy is made once after each change.

        A request that calls read and does not use value says that it changes nothing. Its cost does not depend on the state's size.
        It must not change a value that an earlier request has kept. An attempt to change the copy raises TypeError.
        """
        visit = current.get()
        if visit and visit.state is self:
            visit.has_read = True
            if not visit.is_unused:
                self._dump()
            return self._freeze()
        if self.uses != self.compared_uses:
            self._compare()
        value = self._freeze()
        self.flush()  # no middleware holds the response back until the value is replicated
        return value

    def _freeze(self) -> Any:
        text, (frozen_text, value) = self._text, self._frozen
        if text is not frozen_text:
            value = freeze(json.loads(text or b"{}"))
            self._frozen = text, value
        return value

    def _read(self) -> None:
        self._value = json.loads(self._text)

    def _compare(self) -> None:
        uses = self.uses
        self._dump()
        self.compared_uses = uses

    def _dump(self) -> None:
        with self.lock:
            try:
                text = dump_exactly(self._value)
            except Exception:
                self.is_unusable = True
                raise
            self.is_unusable = False
            if text == b"{}":
                text = b""
            if text != self._text:
                self._replace(text)
