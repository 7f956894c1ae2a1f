"""States that are stored as a whole."""
from __future__ import annotations

import json
from typing import Any

from .keystate import KeyState, dump


class State(KeyState):
    """The state of one sharding key: any value that JSON can express. All requests of the key get the same object."""

    def __init__(self, key: str, copy: int) -> None:
        super().__init__(key, copy)
        self.value: Any = {}

    def _read(self) -> None:
        self.value = json.loads(self._text)

    def _compare(self) -> None:
        with self.lock:
            try:
                text = dump(self.value)
            except Exception:
                self.is_unusable = True
                raise
            self.is_unusable = False
            if text == b"{}":
                text = b""
            if text != self._text:
                self._replace(text)
