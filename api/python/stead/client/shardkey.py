"""Finds the sharding key of a request, by the key rules of the cluster, exactly as proxies do.

A request has one key, or a problem if two programs could find different keys in it.
"""
from __future__ import annotations

import hashlib
import re
from dataclasses import dataclass
from typing import Iterator, Sequence

from .jsonkey import find_json
from .keyrules import KeyRule
from .problem import Problem

KEY_MAX = 1024  # bytes of a key
URL_PREFIX = 256  # bytes of a longer URL that its key keeps
BODY_MAX = 256 << 10  # bytes of a body that can have a key

CASELESS = bytes.maketrans(b"ABCDEFGHIJKLMNOPQRSTUVWXYZ", b"abcdefghijklmnopqrstuvwxyz")
MARKS = b"!#$%&'*+-.^_`|~"  # some servers read each as "_"
ALIKE = CASELESS.translate(bytes.maketrans(MARKS, b"-" * len(MARKS)))
SPACE = b" \t"

CONTROL = re.compile(rb"[\x00-\x1f\x7f]")
PERCENT = re.compile(rb"%([0-9A-Fa-f]{2})?")
LABELS = re.compile(rb"[a-z0-9_-]+(\.[a-z0-9_-]+)*\.?")
COOKIE = re.compile(rb"[!#-+\--:<-\[\]-~]*")
ALARMS = re.compile(rb"/\.stead/alarms(?:[/?].*)?", re.DOTALL)
ALARMS_RULE = KeyRule("query", name=b"key")


@dataclass
class Request:
    """What key rules read of a request."""

    target: bytes  # the path and the query as they are sent
    headers: Sequence[tuple[bytes, bytes]]  # with Host, without white space around values
    length: int = 0  # of the body; -1 if it is unknown
    body: bytes | None = None  # None: it has not been read


class NeedsBody(Exception):
    """The key is in the body, which has not been read."""


def bad(detail: str) -> Problem:
    return Problem("bad_key", detail)


def find_key(rules: Sequence[KeyRule], request: Request, is_lenient: bool = False) -> bytes | None:
    """Returns the key, or None if no rule applies. Raises NeedsBody, or a Problem: bad_key or too_large.

    With is_lenient, as among caches, a rule on the body does not apply where it would refuse the request.
    """
    if is_for_alarms(request.target):
        rules = [*(rule for rule in rules if rule.source not in ("path", "url", "json")), ALARMS_RULE]
    for rule in rules:
        try:
            key = apply_rule(rule, request)
        except Problem:
            if not (is_lenient and rule.source == "json"):
                raise
        else:
            if key is not None:
                return key
    return None


def apply_rule(rule: KeyRule, request: Request) -> bytes | None:
    key = FINDERS[rule.source](rule, request)
    if key == b"":
        raise bad(f"the key in {rule.place} is empty")
    if key and len(key) > KEY_MAX:
        raise bad(f"the key in {rule.place} is longer than {KEY_MAX} bytes")
    return key


def is_for_alarms(target: bytes) -> bool:
    """Whether a request is one for the alarms of its key. Its path and body describe the alarm. It always needs a key."""
    return ALARMS.fullmatch(target) is not None


def values(request: Request, name: bytes) -> list[bytes]:
    """Returns the values of a header, whatever the case of its name."""
    name = name.translate(CASELESS)
    return [value for other, value in request.headers if other.translate(CASELESS) == name]


def is_in_connection(request: Request, name: bytes) -> bool:
    """Whether Connection lists a header: a proxy would remove it."""
    options = b",".join(values(request, b"Connection")).split(b",")
    return name.translate(ALIKE) in [option.strip(SPACE).translate(ALIKE) for option in options]


def unescape(raw: bytes, rule: KeyRule) -> bytes:
    """Decodes a percent-encoded key once."""
    def decode(match: re.Match[bytes]) -> bytes:
        if not match[1]:
            raise bad(f"a % in {rule.place} is not followed by two hexadecimal digits")
        return bytes.fromhex(match[1].decode())
    return PERCENT.sub(decode, raw) if b"%" in raw else raw


def unescape_leniently(raw: bytes) -> bytes:
    """Decodes what is percent-encoded correctly, and leaves the rest."""
    return PERCENT.sub(lambda match: bytes.fromhex(match[1].decode()) if match[1] else match[0], raw) if b"%" in raw else raw


def from_header(rule: KeyRule, request: Request) -> bytes | None:
    alike = [(name, value) for name, value in request.headers if name.translate(ALIKE) == rule.name.translate(ALIKE)]
    if not alike:
        return None
    name, key = alike[0]
    if len(alike) > 1:
        raise bad(f"{rule.place} is repeated")
    if name.translate(CASELESS) != rule.name.translate(CASELESS):
        raise bad(f"the header {name.decode(errors='replace')} could be mistaken for {rule.name.decode()}")
    if is_in_connection(request, rule.name):
        raise bad(f"Connection lists {rule.place}")
    if CONTROL.search(key):
        raise bad(f"{rule.place} contains a control byte")
    return key


def from_path(rule: KeyRule, request: Request) -> bytes | None:
    path = request.target.partition(b"?")[0]
    if not path.startswith(rule.prefix) or path == rule.prefix:
        return None
    rest = path[len(rule.prefix):]
    if rule.rest:
        return from_segments(rest, rule)
    segment, slash, after = rest.partition(b"/")
    after = slash + after
    if not segment or not after.startswith(rule.suffix):
        return None  # an empty segment is not a key: /kv/ names the collection
    after = after[len(rule.suffix):]
    if after and not (rule.subtree and after.startswith(b"/")):
        return None
    key = from_segments(segment, rule)
    if rule.subtree:
        check_subtree(key, rest, rule)
    return key


def from_segments(raw: bytes, rule: KeyRule) -> bytes:
    """Decodes the segments of a path that are the key. A servlet container removes its parameter from each, before it decodes them."""
    if b";jsessionid=" in raw.translate(CASELESS):
        raise bad(f"the key in {rule.place} has ;jsessionid=, which servlet containers remove, and then find another key")
    return unescape(raw, rule)


def check_subtree(key: bytes, rest: bytes, rule: KeyRule) -> None:
    """Refuses what programs would read as another key that decode a path before they split it, or resolve "." and ".."."""
    if b"/" in key:
        raise bad(f"the key in {rule.place} has an encoded slash, which some programs read as the end of the key")
    segments = unescape_leniently(rest).replace(b"\\", b"/").split(b"/")
    if any(segment.partition(b";")[0] in (b".", b"..") for segment in segments):
        raise bad(f"{rule.place} has a segment . or .., which some programs resolve, and then find another key")


def from_query(rule: KeyRule, request: Request) -> bytes | None:
    found = []
    for pair in request.target.partition(b"?")[2].split(b"&"):
        name, _, value = pair.partition(b"=")
        if unescape_leniently(name) == rule.name:
            found.append(value.replace(b"+", b" ") if rule.plus_is_space else value)
    if len(found) > 1:
        raise bad(f"{rule.place} is repeated")
    return unescape(found[0], rule) if found else None


def from_cookie(rule: KeyRule, request: Request) -> bytes | None:
    """Refuses repeated names, white space and quotes, which programs interpret in different ways."""
    headers = values(request, b"Cookie")
    found = [pair for header in headers for pair in cookies(header) if pair[0].strip(SPACE) == rule.name]
    if not found:
        return None
    (name, key), *others = found
    if others:
        raise bad(f"{rule.place} is repeated")
    if name != rule.name:
        raise bad(f"the name of {rule.place} is followed by white space")
    if len(headers) > 1:
        raise bad("the header Cookie is repeated")
    if is_in_connection(request, b"Cookie"):
        raise bad("Connection lists the header Cookie")
    if not COOKIE.fullmatch(key):
        raise bad(f"{rule.place} contains a byte that is not allowed in cookies")
    return key


def cookies(header: bytes) -> Iterator[tuple[bytes, bytes]]:
    for pair in header.split(b";"):
        name, _, value = pair.strip(SPACE).partition(b"=")
        yield name, value


def host_of(request: Request) -> bytes:
    """Returns the value of Host in lower case."""
    hosts = values(request, b"Host")
    if len(hosts) > 1:
        raise bad("Host is repeated")
    return b"".join(hosts).translate(CASELESS)


def from_host(rule: KeyRule, request: Request) -> bytes | None:
    name, _, port = host_of(request).partition(b":")
    undotted = name[:-1] if name.endswith(b".") else name
    if not undotted.endswith(rule.suffix):
        return None
    labels = undotted[:len(undotted) - len(rule.suffix)]
    if not labels or not rule.rest and b"." in labels:
        return None
    if undotted != name:
        raise bad("the name in Host ends in a dot")
    if port and not port.isdigit():
        raise bad("Host is not a name with an optional port")
    if not LABELS.fullmatch(labels):
        raise bad(f"{rule.place} has characters other than letters, digits, '-' and '_', or an empty label")
    return labels


def from_url(rule: KeyRule, request: Request) -> bytes:
    """Returns the host, without a last dot or a default port, and the target. Of a long URL, it returns a prefix and a hash."""
    host = host_of(request)
    if len(host) > KEY_MAX:
        raise bad(f"Host is longer than {KEY_MAX} bytes")
    name, colon, port = host.rpartition(b":")
    if not colon or port and not port.isdigit():
        name, port = host, b""
    undotted = name[:-1] if name.endswith(b".") else name
    url = undotted + (b"" if port in (b"", b"80", b"443") else b":" + port) + request.target
    if len(url) <= KEY_MAX:
        return url
    return url[:URL_PREFIX] + b"#" + hashlib.sha256(url).hexdigest().encode()


def from_json(rule: KeyRule, request: Request) -> bytes | None:
    if not request.length or not is_json(request):
        return None
    if request.length > BODY_MAX:
        raise body_too_long()
    if request.body is None:
        raise NeedsBody
    try:
        key = find_json(request.body, rule.name.decode())
    except ValueError as error:
        raise bad(f"the key cannot be read from the JSON in the body: {error}") from error
    if key is not None and CONTROL.search(key):
        raise bad(f"{rule.place} contains a control byte")
    return key


def body_too_long() -> Problem:
    return Problem("too_large", f"the key is in the body, which is longer than {BODY_MAX} bytes")


def is_json(request: Request) -> bool:
    """Whether Content-Type names JSON."""
    alike = [(name.translate(ALIKE), value.translate(CASELESS)) for name, value in request.headers]
    types = [value for name, value in alike if name == b"content-type"]
    if len(types) > 1:
        raise bad("the header Content-Type is repeated")
    kind = b"".join(types).partition(b";")[0].strip(SPACE)
    if kind != b"application/json" and not kind.endswith(b"+json"):
        return False
    if any(name == b"content-encoding" and value != b"identity" for name, value in alike):
        raise bad("the key is in the body, which has a Content-Encoding")
    return True


FINDERS = {"header": from_header, "path": from_path, "query": from_query, "cookie": from_cookie, "host": from_host, "json": from_json,
           "url": from_url}
