"""How tests wait for a condition that no event announces."""
from __future__ import annotations

import time
from typing import Any, Callable

LIMIT = 60.0  # seconds; it only ends a test that hangs


def wait_for(condition: Callable[[], Any]) -> None:
    """Calls condition until its result is true."""
    until = time.monotonic() + LIMIT
    while not condition():
        assert time.monotonic() < until, f"waited {LIMIT} s"
        time.sleep(0.005)
