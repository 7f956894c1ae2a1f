"""Writes values as JSON, and refuses those that JSON would not give back. A value that is in two places comes back as two equal ones."""
from __future__ import annotations

import json
import re
from collections.abc import Set
from datetime import date, time
from enum import Enum
from typing import Any

from .readonly import FrozenDict, FrozenList

PATH_MAX = 200  # characters in a message

SCALARS = frozenset({str, int, float, bool, type(None)})
DICTS, LISTS = (dict, FrozenDict), (list, FrozenList)
SURROGATE_PAIR = re.compile("[\ud800-\udbff][\udc00-\udfff]")  # JSON joins the two into one character

REMEDIES: list[tuple[Any, str]] = [
    (Enum, "store its .value"), (dict, "store dict(value)"), ((list, tuple, Set), "store list(value)"),
    ((date, time), "store value.isoformat()"), ((bytes, bytearray), "store value.hex()"),
    (float, "store float(value)"), (int, "store int(value)"), (str, "store a plain str"),
    (object, "store its data in dicts, lists, strings and numbers"),
]


class Flaw(Exception):
    """A part of a value that JSON would not give back."""

    def __init__(self, text: str, error: type[Exception] = TypeError) -> None:
        self.text, self.error = text, error
        self.path = ""  # each dict or list on the way adds its step in front


def dump(value: Any) -> bytes:
    """Returns a value as JSON, in one line. It converts tuples, keys and subclasses, so the program must continue with that JSON."""
    return json.dumps(value, ensure_ascii=False, separators=(",", ":")).encode(errors="backslashreplace")  # "\ud800" has no UTF-8


def dump_exactly(value: Any) -> bytes:
    """Is dump for a value that the program keeps using. Raises an error with the path and the remedy if JSON would change the value."""
    try:
        _check(value, SCALARS, set())
        text = dump(value)
        if b"\\ud" in text:  # only then is it worth reading each string
            _check(value, SCALARS - {str}, set())
        return text
    except Flaw as flaw:
        path = flaw.path if len(flaw.path) <= PATH_MAX else flaw.path[:PATH_MAX] + "..."
        raise flaw.error(f"JSON cannot express the value: state{path} {flaw.text}") from None


def _check(value: Any, skipped: frozenset[type], parents: set[int]) -> None:
    """Raises a Flaw if the value has one. It does not look at members of the skipped types."""
    is_dict = type(value) in DICTS
    if not is_dict and type(value) not in LISTS:
        return _check_scalar(value)
    identity = id(value)
    if identity in parents:
        raise Flaw("refers to a value that contains it; store an id instead", ValueError)
    parents.add(identity)
    skipped_name = int if not is_dict else str if str in skipped else None
    try:
        for name, member in value.copy().items() if is_dict else enumerate(value):  # another thread may add a key
            if type(name) is not skipped_name:
                _check_key(name)
            if type(member) not in skipped:
                _check(member, skipped, parents)
    except Flaw as flaw:
        flaw.path = f"[{name!r}]{flaw.path}"
        raise
    parents.remove(identity)


def _check_key(key: Any) -> None:
    if type(key) is not str:
        raise Flaw(f"has a key of type {type(key).__name__}; use a str as the key")
    _check_scalar(key)


def _check_scalar(value: Any) -> None:
    if type(value) not in SCALARS:
        remedy = next(remedy for types, remedy in REMEDIES if isinstance(value, types))
        raise Flaw(f"is of type {type(value).__name__}; {remedy}")
    if type(value) is str and SURROGATE_PAIR.search(value):
        raise Flaw("has a pair of surrogates; store the character that they stand for", ValueError)
