"""Which state belongs to a request."""
from __future__ import annotations

import asyncio
import functools
import inspect
import os
import threading
import time
import weakref
from contextlib import contextmanager
from typing import Any, Callable, Iterator, Mapping, Protocol

from .keystate import Factory, KeyState
from .state import State
from .visits import visiting

IDLE_MAX = 600  # seconds; after that, a state that nothing refers to is forgotten


class Headers(Protocol):
    """The headers of a request, in any framework. Names are not case-sensitive."""

    def get(self, name: str) -> str | None: ...


_lock = threading.Lock()
_recent: dict[str, KeyState] = {}
_known: weakref.WeakValueDictionary[str, KeyState] = weakref.WeakValueDictionary()
_swept = 0.0


def find(key: str | None, copy: str | None, records: Factory | None = None) -> Any:
    """Returns the State or RecordState for the headers Stead-Key and Stead-State of a request. It may have to be loaded."""
    if key is None:
        if os.environ.get("STEAD_SIDECAR"):
            raise LookupError("the request has no sharding key: no key rule of the cluster applies to it")
        key = ""
    number = int(copy or 0)
    with _lock:
        state = former = _known.get(key)
        if state is not None and state.is_unusable:
            state.abandon()
        if state is None or state.is_lost or number > state.copy or (state.records is not records and not state.is_opened):
            state = create(key, number, records)
            if former is not None and former.is_undone and number <= former.copy:
                state.succeed(former)
        if state.records is not records:
            raise ValueError("the state of the key is in use in another way: use either open or the same Records for all of it")
        state.is_opened = True
        _keep(state)
        return state


@contextmanager
def locked(key: str | None, copy: str | None, records: Factory | None = None) -> Iterator[Any]:
    """Is find for a thread that uses the state alone. The state is loaded."""
    while True:
        state = find(key, copy, records)
        with state.lock:
            if not state.is_lost:  # by the thread that had the lock
                state.load()
                yield state
                return


async def aload(key: str | None, copy: str | None, records: Factory | None = None) -> Any:
    """Is find for async functions. The state is loaded."""
    while True:
        state = find(key, copy, records)
        if not state.is_loaded:
            await asyncio.to_thread(state.load)
        if not state.is_lost:
            return state


def create(key: str, copy: int, records: Factory | None) -> KeyState:
    return records.create(key, copy) if records else State(key, copy)


def _keep(state: KeyState) -> None:
    """Remembers a state, and forgets idle ones. The lock is held."""
    global _swept
    state.used = time.monotonic()
    _known[state.key] = _recent[state.key] = state
    if state.used - _swept > IDLE_MAX / 10:
        _swept = state.used
        for idle in [key for key, other in _recent.items() if _swept - other.used > IDLE_MAX]:
            del _recent[idle]


def peek(key: str) -> KeyState | None:
    """Returns what is known of a key."""
    with _lock:
        return _known.get(key)


def keep(state: KeyState) -> bool:
    """Remembers a state that has come from another node. Returns False if there is another one that is not older."""
    with _lock:
        known = _known.get(state.key, state)
        if known is not state and known.copy >= state.copy:
            return False
        _keep(state)
        return True


def forget(state: KeyState) -> None:
    """Has the next request get the state from the sidecar."""
    state.is_lost = True
    with _lock:
        _recent.pop(state.key, None)


def open(headers: Headers | Mapping[str, str]) -> State:
    """Returns the state of a request's sharding key. Call save before you respond."""
    state: State = find(headers.get("Stead-Key"), headers.get("Stead-State"))
    state.load()
    return state


def stateful(function: Callable[..., Any]) -> Callable[..., Any]:
    """Gives a function that takes a request and returns the response the value of the key's state as its second argument.

    The request is any object with headers. Changes of the value are replicated before the function returns, or undone if it raises an
    exception.
    """
    if inspect.iscoroutinefunction(function):
        @functools.wraps(function)
        async def awaiting(request: Any, *args: Any, **kwargs: Any) -> Any:
            state = await aload(request.headers.get("Stead-Key"), request.headers.get("Stead-State"))
            with visiting(state):
                response = await function(request, state.value, *args, **kwargs)
            await state.asave()
            return response
        return awaiting

    @functools.wraps(function)
    def calling(request: Any, *args: Any, **kwargs: Any) -> Any:
        with locked(request.headers.get("Stead-Key"), request.headers.get("Stead-State")) as state, visiting(state):
            response = function(request, state.value, *args, **kwargs)
            state.has_changed()  # before another thread changes the value
        state.flush()
        return response
    return calling
