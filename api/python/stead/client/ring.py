"""The ring: which node has the state of each sharding key. docs/reference/ring.md describes its binary form."""
from __future__ import annotations

import functools
import hashlib
import json
import secrets
import struct
import sys
from array import array
from typing import Any, NamedTuple

from .groups import group_index
from .keyrules import KeyRule, parse_rules
from .siphash import siphash

VIEW_MAGIC, TABLE_MAGIC = b"SRV1", b"SRT1"
HASH, HASH_NUMBER = "siphash-2-4", 1
NO_NODE = 0xFFFF
STATUSES = {1: "up", 2: "suspect", 3: "down", 4: "draining"}
STATUS_NUMBERS = {name: number for number, name in STATUSES.items()}
TABLE_HEAD = struct.Struct(">4s16sQQQBBBH")  # magic, cluster, generation, version, previous, k, R, hash, number of nodes
CHECKSUM_SIZE = 32
DRAWS_MAX = 32  # of a fresh key


class RingError(ValueError):
    """The ring is damaged or inconsistent, or this version cannot use it."""


class Node(NamedTuple):
    id: str
    address: str
    status: str


class Version(NamedTuple):
    generation: int
    number: int

    def __str__(self) -> str:
        return f"{self.generation}-{self.number}"


class Ring:
    """One version of the ring, with the cluster's settings. It does not change."""

    def __init__(self, settings: dict[str, Any], cluster: str, version: Version, previous: int, nodes: dict[int, Node],
                 slots: bytes) -> None:
        self.settings, self.cluster, self.version, self.previous = settings, cluster, version, previous
        self.nodes = nodes  # by index
        self.slots = slots  # rows as in the binary form: the epoch, and the indexes of the slot's nodes
        self.bits, self.replicas = int(settings["slot_bits"]), int(settings["replicas"])
        if settings["hash"] != HASH:
            raise RingError(f"the hash {settings['hash']!r} is unknown")
        self.groups = int(settings.get("groups", 0))
        self._hash_key = bytes.fromhex(settings["hash_key"])
        self._row = slot_row(self.replicas)

    @functools.cached_property
    def rules(self) -> list[KeyRule]:
        """The key rules. Raises RingError if this version cannot apply them."""
        try:
            return parse_rules(self.settings["keys"] or [])
        except ValueError as error:
            raise RingError(str(error)) from error

    @functools.cached_property
    def up(self) -> list[Node]:
        """The nodes that are up."""
        return [node for node in self.nodes.values() if node.status == "up"]

    @property
    def is_empty(self) -> bool:
        """Whether the cluster has no nodes and has never assigned a slot."""
        return not self.nodes and not any(row[0] for row in self._row.iter_unpack(self.slots))

    def slot(self, key: bytes) -> int:
        """Returns the slot of a sharding key."""
        if self.groups:
            return group_index(key, self.groups)
        return siphash(self._hash_key, key) >> (64 - self.bits)

    def fresh_key(self) -> bytes:
        """Returns a random key for no-key=new. It avoids nodes that are not up."""
        for _ in range(DRAWS_MAX):
            key = secrets.token_hex(16).encode()
            if self.primary(self.slot(key))[1] in self.up:
                break
        return key

    def primary(self, slot: int) -> tuple[int, Node | None]:
        """Returns the epoch of a slot and the node that serves it."""
        epoch, index, *_ = self._row.unpack_from(self.slots, slot * self._row.size)
        return epoch, self.nodes.get(index)

    def primaries(self) -> set[Node]:
        """Returns the nodes that serve slots."""
        return {self.nodes[row[1]] for row in self._row.iter_unpack(self.slots) if row[1] != NO_NODE}

    def node(self, id: str) -> Node | None:
        return next((node for node in self.nodes.values() if node.id == id), None)

    def table(self) -> bytes:
        """Returns the binary form without the settings."""
        parts = [TABLE_HEAD.pack(TABLE_MAGIC, bytes.fromhex(self.cluster), *self.version, self.previous, self.bits, self.replicas,
                                 HASH_NUMBER, len(self.nodes))]
        for index, node in sorted(self.nodes.items()):
            parts += [struct.pack(">H", index), pack_text(node.id), pack_text(node.address), bytes([STATUS_NUMBERS[node.status]])]
        return b"".join([*parts, self.slots])

    def digest(self) -> str:
        return hashlib.sha256(self.table()).hexdigest()

    def encode(self) -> bytes:
        """Returns the binary form."""
        settings = json.dumps(self.settings, ensure_ascii=False, separators=(",", ":")).encode()
        content = VIEW_MAGIC + struct.pack(">I", len(settings)) + settings + self.table()
        return content + hashlib.sha256(content).digest()

    def apply(self, delta: dict[str, Any]) -> Ring:
        """Returns the newer ring that a delta leads to. After a RingError, get the full ring."""
        try:
            ring = self._apply(delta)
        except (ArithmeticError, AttributeError, LookupError, TypeError, ValueError, struct.error) as error:
            raise RingError(f"cannot apply the delta: {error!r}") from error
        if ring.digest() != delta["digest"]:
            raise RingError("the digest does not match")
        return ring

    def _apply(self, delta: dict[str, Any]) -> Ring:
        if delta["cluster"] != self.cluster or Version(**delta["from"]) != self.version:
            raise RingError("it is for another ring")
        settings = delta.get("settings") or self.settings
        nodes = dict(self.nodes)
        for entry in delta.get("nodes") or []:
            if entry["id"]:
                nodes[entry["index"]] = Node(entry["id"], entry["address"], entry["status"])
            else:
                nodes.pop(entry["index"], None)
        changed = delta.get("slots") or []
        replicas, slots = settings["replicas"], bytearray(self.slots)
        row = slot_row(replicas)
        if replicas != self.replicas:
            if len(changed) != 1 << self.bits:
                raise RingError("the number of replicas has changed, but not all slots")
            slots = bytearray(row.size << self.bits)
        for slot, epoch, *indexes in changed:
            row.pack_into(slots, slot * row.size, epoch, *indexes, *[NO_NODE] * (replicas - len(indexes)))
        return Ring(settings, self.cluster, Version(**delta["to"]), delta["previous"], nodes, bytes(slots))


def slot_row(replicas: int) -> struct.Struct:
    return struct.Struct(f">Q{replicas}H")


def decode(raw: bytes) -> Ring:
    """Returns the ring of a binary form."""
    try:
        return _decode(raw)
    except (LookupError, TypeError, ValueError, struct.error) as error:
        raise RingError(f"cannot decode the ring: {error}") from error


def _decode(raw: bytes) -> Ring:
    content = raw[:-CHECKSUM_SIZE]
    if content[:4] != VIEW_MAGIC or hashlib.sha256(content).digest() != raw[-CHECKSUM_SIZE:]:
        raise RingError("it is truncated or altered, or not a ring")
    table = 8 + struct.unpack_from(">I", content, 4)[0]
    settings = json.loads(content[8:table])
    magic, cluster, generation, number, previous, bits, replicas, hash_number, count = TABLE_HEAD.unpack_from(content, table)
    if magic != TABLE_MAGIC or hash_number != HASH_NUMBER or (bits, replicas) != (settings["slot_bits"], settings["replicas"]):
        raise RingError("settings and table do not match")
    at, nodes = table + TABLE_HEAD.size, {}
    for _ in range(count):
        index, = struct.unpack_from(">H", content, at)
        id, at = read_text(content, at + 2)
        address, at = read_text(content, at)
        nodes[index] = Node(id, address, STATUSES[content[at]])
        at += 1
    slots = content[at:]
    if len(nodes) != count or len({node.id for node in nodes.values()}) != count:
        raise RingError("a node is there twice")
    if len(slots) != slot_row(replicas).size << bits:
        raise RingError("the number of slots does not match")
    check_replicas(slots, replicas, nodes)
    return Ring(settings, cluster.hex(), Version(generation, number), previous, nodes, slots)


def pack_text(text: str) -> bytes:
    return bytes([len(text.encode())]) + text.encode()


def read_text(content: bytes, at: int) -> tuple[str, int]:
    """Reads a text after its length, which is one byte. Returns it and where it ends."""
    end = at + 1 + content[at]
    return content[at + 1:end].decode(), end


def check_replicas(slots: bytes, replicas: int, nodes: dict[int, Node]) -> None:
    """Checks each combination of nodes once: there are fewer of them than slots."""
    words = array("H", slots)
    if sys.byteorder == "little":
        words.byteswap()
    epoch_words = 4
    columns = [words[epoch_words + replica::epoch_words + replicas] for replica in range(replicas)]
    for indexes in set(zip(*columns)):
        listed = [index for index in indexes if index != NO_NODE]
        if len(set(listed)) != len(listed) or tuple(listed) != indexes[:len(listed)] or not nodes.keys() >= set(listed):
            raise RingError(f"no slot can have the nodes {indexes}")
