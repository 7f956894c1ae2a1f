"""The rules that say where a request has its sharding key. docs/services/keys.md describes them."""
from __future__ import annotations

import re
from typing import NamedTuple

TOKEN = re.compile(r"[^\s{}]+")
NAMED = {"header": TOKEN, "cookie": TOKEN, "json": re.compile(r"/.*")}
QUERY = re.compile(r"(?P<name>[^\s&=#%+]+)(?P<space>\+space)?")
PATH = re.compile(r"(?P<prefix>/(?:[^{}]*/)?)\{key(?:(?P<rest>\.\.\.)\}|\}(?P<suffix>(?:/[^{}]*?)?)(?P<subtree>/\{rest\.\.\.\})?)")
HOST = re.compile(r"\{key(?P<rest>\.\.\.)?\}(?P<suffix>(?:\.[a-z0-9_-]+)*)")
PATTERNS = {"query": QUERY, "path": PATH, "host": HOST}
PLACES = {"header": "the header ", "path": "the path", "query": "the query parameter ", "cookie": "the cookie ", "host": "the name in Host",
          "json": "the body at ", "url": "the URL"}


class KeyRule(NamedTuple):
    """Where a request may have its key."""

    source: str  # a key of PLACES
    name: bytes = b""  # of the header, parameter or cookie; or the JSON pointer
    prefix: bytes = b""  # of the path before the key
    suffix: bytes = b""  # of the path after the key, or of the host name
    rest: bool = False  # {key...}: the key is all that follows the prefix, or precedes the suffix
    subtree: bool = False  # {rest...}: the path may continue after the suffix
    plus_is_space: bool = False  # +space: a "+" in the value of the query parameter is a space

    @property
    def place(self) -> str:
        """Where the key is, for error messages."""
        return PLACES[self.source] + self.name.decode()


def parse_rules(texts: list[str]) -> list[KeyRule]:
    """Parses the rules of a cluster. Raises ValueError if one is unknown: a later version may have more kinds."""
    return [parse_rule(text) for text in texts]


def parse_rule(text: str) -> KeyRule:
    if text == "url":
        return KeyRule(text)
    source, _, pattern = text.partition(":")
    if source == "json-prefix":
        raise ValueError(f"only proxies apply the key rule {text!r}: send the requests to a proxy")
    if source in NAMED and NAMED[source].fullmatch(pattern):
        return KeyRule(source, name=pattern.encode())
    match = PATTERNS[source].fullmatch(pattern) if source in PATTERNS else None
    if not match:
        raise ValueError(f"this version does not know the key rule {text!r}: install a newer one")
    parts = match.groupdict(default="")
    if source == "query":
        return KeyRule(source, name=parts["name"].encode(), plus_is_space=bool(parts["space"]))
    return KeyRule(source, prefix=parts.get("prefix", "").encode(), suffix=parts["suffix"].encode(), rest=bool(parts["rest"]),
                   subtree=bool(parts.get("subtree")))
