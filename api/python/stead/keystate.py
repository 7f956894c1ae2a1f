"""What all states have in common: they come from the sidecar, and their changes go there one after another."""
from __future__ import annotations

import asyncio
import os
import threading
from dataclasses import dataclass
from typing import Any, Protocol

from .sidecar import Refused, call

SIZE_MAX = 16 << 20  # bytes of a state that the sidecar accepts


@dataclass
class Change:
    """What is to be stored."""

    number: int  # counted since this process has got the state
    is_record: bool  # it is appended to the stored state, and does not replace it
    text: bytearray

    @property
    def header(self) -> str:
        """The header that says how much of a response's body the change is."""
        return "Stead-Record-Length" if self.is_record else "Stead-State-Length"

    @property
    def method(self) -> str:
        return "POST" if self.is_record else "PUT" if self.text else "DELETE"


class Factory(Protocol):
    """Creates the states of a service that change by records. Records is one."""

    def create(self, key: str, copy: int) -> KeyState: ...


class KeyState:
    """What this process has of the state of one sharding key. All requests of the key get the same object."""

    value: Any

    def __init__(self, key: str, copy: int, records: Factory | None = None) -> None:
        self.key = key
        self.copy = copy
        self.records = records  # that the state belongs to
        self.lock = threading.RLock()  # held by the thread that uses the value
        self.used = 0.0
        self.is_lost = False  # changes could not be replicated: the next request gets another KeyState
        self.is_undone = False  # it is lost because the service has given changes up
        self.is_unusable = False  # JSON could not express the value when it was last compared
        self.is_opened = False  # by a request
        self.is_loaded = False
        self.follows_undo = False  # the key's former state was undone
        self.uses = 0  # how often the program has got a value that it may change unnoticed
        self.compared_uses = 0  # uses at the last response or save that has looked for changes
        self._text = bytearray()  # the state as it is stored when all changes are
        self._kept = self._text, 0  # the text and its length without what undo gives up
        self.carried = 0, 0  # of the last unsafe request whose response had a change: how many preceded it, and that change's number
        self._storing = threading.Lock()
        self._stored = 0  # the number of the last change that is known to be replicated

        self._changing = threading.Lock()  # guards what follows; nothing is awaited while it is held
        self._next: Change | None = None  # what has changed since the last one was taken
        self._taken: Change | None = None  # the last one
        self._count = 0
        self._is_dirty = False  # something has changed that no response or save has claimed

    def load(self) -> None:
        """Gets the value from the sidecar, unless that has been done."""
        with self.lock:
            if self.is_loaded:
                return
            text, copy = call("GET", self.key, str(self.copy), follows_undo=self.follows_undo)
            self.copy = max(self.copy, copy)
            self.restore(text)

    def restore(self, text: bytes) -> None:
        """Sets the value to what is stored."""
        self._text = bytearray(text)
        try:
            if text:
                self._read()
        except Exception as error:
            self._text.clear()  # as if nothing had changed: the stored state remains
            raise ValueError(f"cannot read the stored state of the key {self.key}: {error!r}") from error
        self._kept = self._text, len(text)
        self.is_loaded = True

    def succeed(self, former: KeyState) -> None:
        """Takes the place of a state that was undone. Without a sidecar, only that one has the last value."""
        self.follows_undo = True
        if not os.environ.get("STEAD_SIDECAR"):
            text, length = former._kept
            self.restore(bytes(text[:length]))

    def extend(self, text: bytes) -> None:
        """Applies records that other nodes have appended to the stored state."""
        self._text += text
        self._read()

    def _read(self) -> None:
        """Sets the value to what the text says."""
        raise NotImplementedError

    def _compare(self) -> None:
        """Calls _replace if the value has changed, unless _replace or _append were called at once."""

    def _replace(self, text: bytes) -> None:
        """Replaces the stored state with the next change."""
        self._text = bytearray(text)
        with self._changing:
            self._next = Change(self._number(), False, bytearray(text))
            self._is_dirty = True

    def _append(self, text: bytes) -> None:
        """Appends to the stored state with the next change."""
        self._text += text
        with self._changing:
            self._next = self._next or Change(self._number(), True, bytearray())
            self._next.text += text
            self._is_dirty = True

    def _number(self) -> int:
        if not self._next:
            self._count += 1
        return self._count

    def has_changed(self, compares: bool = True) -> bool:
        """Reports whether anything has changed that was not taken. Unless it compares, it knows only of changes that were found before."""
        if compares:
            self._compare()
        return self._next is not None

    def take(self) -> Change | None:
        """Returns the changes that were found since the last call. The caller has them replicated."""
        with self._changing:
            change, self._next, self._is_dirty = self._next, None, False
            self._taken = change or self._taken
            self._kept = self._text, len(self._text)
            return change

    def undo(self) -> None:
        """Gives up what has changed since the last save or response. If there is any, the next request gets another object."""
        with self.lock:
            try:
                is_clean = self.is_undone or not self.has_changed() or not self._is_dirty
            except Exception:
                is_clean = False
            if not is_clean:
                self.abandon()

    def abandon(self) -> None:
        """Has the next request get the last replicated state. Nothing more of this one is stored."""
        self.is_undone = self.is_lost = True

    @property
    def version(self) -> str:
        """What the header Stead-State of a response must be that has seen the value."""
        return f"{self.copy}.{self._count}"

    def save(self) -> None:
        """Replicates what has changed. Returns when all replicas have it; raises Refused if they do not get it."""
        self._compare()
        self.flush()

    async def asave(self) -> None:
        """Does the same as save, without blocking the event loop."""
        self._compare()
        await self.aflush()

    def flush(self) -> None:
        """Does the same as save, but only for the changes that were found before."""
        self._store(self._claim())

    async def aflush(self) -> None:
        await asyncio.to_thread(self._store, self._claim())

    def _claim(self) -> int:
        """Returns the number of the last change. From here on, a request that fails without a change of its own does not undo that one."""
        with self._changing:
            self._is_dirty = False
            return self._count

    def _store(self, number: int) -> None:
        with self._storing:
            if self.is_lost:
                raise Refused(f"an earlier change of the state was {'undone' if self.is_undone else 'refused'}")
            if self._stored >= number:
                return
            change = self.take() or self._taken  # a response may have taken it: the sidecar notices changes that it gets twice
            assert change
            if len(change.text) > SIZE_MAX:  # the sidecar would close the connection before the client has read its response
                self.abandon()
                raise Refused(f"the state has {len(change.text)} bytes, and the limit is {SIZE_MAX}; the change is undone")
            try:
                call(change.method, self.key, f"{self.copy}.{change.number}", bytes(change.text))
            except Exception:
                self.is_lost = True
                raise
            self._stored = change.number
