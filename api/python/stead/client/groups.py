"""The groups of keys, as docs/reference/ring.md describes them."""
from __future__ import annotations

import hashlib
import re


def group_name(index: int, groups: int) -> bytes:
    """Returns the name of a group."""
    return f"group-{index:0{len(str(groups))}}-of-{groups}".encode()


def group_index(key: bytes, groups: int) -> int:
    """Returns the number of a key's group, which is also its slot."""
    named = re.match(rb"group-(\d{1,5})-", key)
    if named and int(named[1]) < groups and key == group_name(int(named[1]), groups):
        return int(named[1])
    return int.from_bytes(hashlib.sha256(key).digest()[:8], "big") % groups
