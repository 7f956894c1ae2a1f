"""The last ring on disk, for a start while the control plane is away. Proxies and Go programs use the same file."""
from __future__ import annotations

import os

from .replacefile import replace_file
from .ring import Ring, decode


class RingFile:
    """The file "ring" in a directory. Several processes can share it."""

    def __init__(self, directory: str) -> None:
        self.path = os.path.join(directory, "ring")

    def load(self) -> Ring | None:
        """Returns the saved ring, or None if there is none."""
        try:
            with open(self.path, "rb") as file:
                return decode(file.read())
        except FileNotFoundError:
            return None

    def save(self, ring: Ring) -> None:
        replace_file(self.path, ring.encode())
