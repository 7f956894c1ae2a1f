"""Which addresses of members get requests. Proxies and Go programs use the same file."""
from __future__ import annotations

import hashlib
import json
import logging
import os
import re

from .replacefile import replace_file

LISTED_MAX = 16  # addresses in a list; a longer one is ignored
FILE_SIZE_MAX = 16 << 10  # bytes
ADDRESS = re.compile(r"([\w.-]{1,254}|\[[\da-fA-F:.]{2,45}\]):\d{1,5}", re.ASCII)

logger = logging.getLogger("stead.client")


class MemberList:
    """The addresses that the program has given, and those that the control plane lists. Any thread may call record."""

    def __init__(self, given: list[str], directory: str | None) -> None:
        self.given = given
        self.path = os.path.join(directory, "control-members.json") if directory else None
        self.cluster = ""  # that has listed the members
        self.listed: list[str] = []
        self._found: dict[str, bool] = {}  # whether a member of the cluster was found at an address
        self._is_saved = True
        self._load()

    @property
    def header(self) -> str:
        """The value of Stead-Members in a request."""
        return ",".join(self.listed) or "none"

    @property
    def _all(self) -> list[str]:
        return list(dict.fromkeys(self.given + self.listed))

    @property
    def settled(self) -> list[str]:
        """The listed addresses that were given, or where a member was found."""
        return [address for address in self.listed if address in self.given or self._found.get(address)]

    @property
    def doubtful(self) -> list[str]:
        """The addresses that need a probe."""
        return [address for address in self._all if address not in self.settled] if self.listed else []

    @property
    def in_use(self) -> list[str]:
        """The addresses that get requests. There is always one."""
        settled = self.settled
        if not settled:
            return list(dict.fromkeys(self.given))
        present = [address for address in self.given if self._found.get(address, True)]
        return [address for address in self._all if address in settled or address in present]

    def record(self, address: str, cluster: str) -> None:
        """Records the cluster that was found at an address, "" for none."""
        if cluster or address not in self.settled:
            self._found[address] = cluster == self.cluster

    def learn(self, cluster: str, header: str) -> bool:
        """Takes the list from a response of the client's own cluster, and returns whether it is a new one."""
        listed = header.split(",")
        if not is_valid(listed):
            return False
        is_new = (cluster, listed) != (self.cluster, self.listed)
        self.cluster, self.listed = cluster, listed
        for address in set(self._found).difference(self._all):
            del self._found[address]
        if is_new or not self._is_saved:
            self._save()
        return is_new

    def _load(self) -> None:
        """Begins with the saved list. Given addresses that it lacks count as absent until they respond."""
        if not self.path:
            return
        try:
            with open(self.path, "rb") as file:
                saved = json.loads(file.read(FILE_SIZE_MAX))
            if is_valid(saved["members"]) and saved["checksum"] == self._checksum(saved["cluster"], saved["members"]):
                self.cluster, self.listed = saved["cluster"], saved["members"]
        except (OSError, ValueError, LookupError, TypeError):
            return  # the next list replaces a file that is missing or damaged
        for address in self.doubtful:
            self.record(address, "")

    def _save(self) -> None:
        if not self.path:
            return
        saved = {"cluster": self.cluster, "members": self.listed, "checksum": self._checksum(self.cluster, self.listed)}
        try:
            replace_file(self.path, json.dumps(saved).encode() + b"\n")
            self._is_saved = True
        except OSError as error:
            if self._is_saved:
                logger.warning("cannot save the members: %s", error)
            self._is_saved = False

    def _checksum(self, cluster: str, members: list[str]) -> str:
        """It also covers the given addresses: a program that is given others begins with those."""
        return hashlib.sha256(f"{','.join(sorted(self.given))} {cluster} {','.join(members)}".encode()).hexdigest()


def is_valid(listed: list[str]) -> bool:
    return len(listed) <= LISTED_MAX and all(ADDRESS.fullmatch(address) for address in listed)
