"""Finds a sharding key in JSON text."""
from __future__ import annotations

import json
import re
from typing import Any

DEPTH_MAX = 100
INTEGER_MAX = (1 << 53) - 1  # many programs store numbers as doubles (RFC 7493, section 2.2)

INTEGER = re.compile(r"-?(0|[1-9][0-9]*)")
BRACKETS = re.compile(r'"(?:[^"\\]|\\.)*"|[\[{]|[\]}]')


class Number(str):
    """A number as it is spelled."""


class Members(list[tuple[str, Any]]):
    """The members of an object as pairs, because a name can be repeated."""


def refuse(constant: str) -> None:
    raise ValueError(f"{constant} is not JSON")


DECODER = json.JSONDecoder(object_pairs_hook=Members, parse_int=Number, parse_float=Number, parse_constant=refuse)


def find_json(body: bytes, pointer: str) -> bytes | None:
    """Returns the string or integer at a pointer (RFC 6901), or None if there is none, or null.

    Raises ValueError if the text is malformed anywhere, or if two programs could find different values.
    """
    text = body.decode()
    if text.count("{") + text.count("[") > DEPTH_MAX:
        check_depth(text)
    value: Any = DECODER.decode(text)
    for token in pointer[1:].split("/"):
        token = token.replace("~1", "/").replace("~0", "~")
        if isinstance(value, Members):
            found = [member for name, member in value if matches(name, token)]
        elif isinstance(value, list) and re.fullmatch("0|[1-9][0-9]{0,5}", token):
            found = value[int(token):][:1]
        else:
            return None
        if not found:
            return None
        if len(found) > 1:
            raise ValueError("a member in the path to the key is repeated")
        value = found[0]
    return None if value is None else read_key(value)


def check_depth(text: str) -> None:
    depth = 0
    for match in BRACKETS.finditer(text):
        depth += {"{": 1, "[": 1, "}": -1, "]": -1}.get(match[0], 0)
        if depth > DEPTH_MAX:
            raise ValueError("it is nested too deep")


def matches(name: str, token: str) -> bool:
    """Compares the name of a member. Some programs ignore case in names: two that differ only in that are refused."""
    name.encode()  # raises ValueError for half of a surrogate pair
    if name != token and len(name) == len(token) and [c.casefold() for c in name] == [c.casefold() for c in token]:
        raise ValueError("the name of a member differs only in case from one in the path to the key")
    return name == token


def read_key(value: Any) -> bytes:
    """Returns a string, or the digits of an integer: only one spelling of each is valid."""
    if isinstance(value, Number):
        if not INTEGER.fullmatch(value) or value == "-0" or abs(int(value[:20])) > INTEGER_MAX:
            raise ValueError(f"{value[:80]} is not an integer from -(2^53-1) to 2^53-1; use a string")
    elif not isinstance(value, str):
        raise ValueError("the value is neither a string nor an integer")
    return str(value).encode()
