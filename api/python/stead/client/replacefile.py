"""Writes a file that several processes share."""
from __future__ import annotations

import os
import tempfile


def replace_file(path: str, content: bytes) -> None:
    """Replaces a file atomically: after a crash there is either the old or the new one."""
    if has_content(path, content):
        return  # another process has saved it
    directory, name = os.path.split(path)
    os.makedirs(directory, 0o700, exist_ok=True)
    descriptor, fresh = tempfile.mkstemp(prefix=f"{name}.", dir=directory)
    try:
        with open(descriptor, "wb") as file:
            file.write(content)
            file.flush()
            os.fsync(file.fileno())
        os.replace(fresh, path)
    except BaseException:
        os.unlink(fresh)
        raise
    sync_names(directory)


def has_content(path: str, content: bytes) -> bool:
    try:
        with open(path, "rb") as file:
            return file.read() == content
    except OSError:
        return False


def sync_names(directory: str) -> None:
    """Makes a new name in a directory survive a power failure, where the system allows that."""
    if os.name != "posix":
        return
    descriptor = os.open(directory, os.O_RDONLY)
    try:
        os.fsync(descriptor)
    finally:
        os.close(descriptor)
