"""SipHash-2-4 with 64 bits of output (Aumasson and Bernstein, 2012)."""
from __future__ import annotations

import functools
import struct

MASK = (1 << 64) - 1
REMEMBERED_MAX = 4096  # hashes; a key has at most 1 KiB


@functools.lru_cache(REMEMBERED_MAX)
def siphash(key: bytes, message: bytes) -> int:
    """Returns the hash of a message. The key has 16 bytes."""
    k0, k1 = struct.unpack("<QQ", key)
    state: tuple[int, int, int, int]
    state = k0 ^ 0x736F6D6570736575, k1 ^ 0x646F72616E646F6D, k0 ^ 0x6C7967656E657261, k1 ^ 0x7465646279746573
    padded = message + bytes(7 - len(message) % 8) + bytes([len(message) % 256])
    for word, in struct.iter_unpack("<Q", padded):
        v0, v1, v2, v3 = state
        v0, v1, v2, v3 = mix(*mix(v0, v1, v2, v3 ^ word))
        state = v0 ^ word, v1, v2, v3
    v0, v1, v2, v3 = state
    v0, v1, v2, v3 = mix(*mix(*mix(*mix(v0, v1, v2 ^ 0xFF, v3))))
    return v0 ^ v1 ^ v2 ^ v3


def mix(v0: int, v1: int, v2: int, v3: int) -> tuple[int, int, int, int]:
    """One SipRound."""
    v0 = v0 + v1 & MASK
    v1 = (v1 << 13 & MASK | v1 >> 51) ^ v0
    v0 = v0 << 32 & MASK | v0 >> 32
    v2 = v2 + v3 & MASK
    v3 = (v3 << 16 & MASK | v3 >> 48) ^ v2
    v0 = v0 + v3 & MASK
    v3 = (v3 << 21 & MASK | v3 >> 43) ^ v0
    v2 = v2 + v1 & MASK
    v1 = (v1 << 17 & MASK | v1 >> 47) ^ v2
    return v0, v1, v2 << 32 & MASK | v2 >> 32, v3
