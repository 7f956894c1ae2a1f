"""With --warm-replicas, the sidecar also sends the states that other nodes change: this node may take over from them."""
from __future__ import annotations

from typing import Mapping

from .keystate import Factory
from .requests import Headers, create, forget, keep, peek

PATH = "/.stead/apply"


def warm(headers: Headers | Mapping[str, str], body: bytes, records: Factory | None = None) -> int:
    """Applies a change that another node has stored, from a request for /.stead/apply. Returns the status to respond with."""
    key, copy, length = headers.get("Stead-Key"), headers.get("Stead-State"), headers.get("Stead-Record-Length")
    is_record = length is not None
    if not key or not copy or int(length or headers.get("Stead-State-Length") or -1) != len(body):
        return 400
    if not is_record:
        state = create(key, int(copy), records)
        state.restore(body)
        return 204 if keep(state) else 409
    current = peek(key)
    if current is None or current.is_lost or current.copy != int(copy):
        return 409
    with current.lock:
        try:
            current.extend(body)
        except Exception as error:
            forget(current)  # it may have a part of the change
            raise ValueError(f"cannot apply a record to the state of the key {key}: {error!r}") from error
    return 204 if keep(current) else 409
