"""What all transports of a program know of one cluster."""
from __future__ import annotations

import itertools
import os
import random
import re
import time
import urllib.parse
from typing import Any, Sequence

from .follower import Follower
from .members import Members
from .names import Names
from .nodewatch import NodeWatch, host_port
from .ring import Node, Ring
from .ringfile import RingFile
from .security import Security

SERVICE = re.compile(r"[A-Za-z0-9][A-Za-z0-9._-]{0,63}")


class NodeClock:
    """Estimates the clock of a node from its responses: a request carries its deadline by that clock."""

    def __init__(self) -> None:
        self._offset: int | None = None  # the node's clock minus this process's, in milliseconds

    def learn(self, value: str | None, sent: float) -> None:
        """Adopts the time in the response to a request. The node has read its clock since the request was sent.

        If the earlier estimate contradicts that, the new one assumes the moment of the request: a deadline that is a little too late
        is better than one that refuses requests.
        """
        if value and value.isdigit():
            lowest, highest = int(value) - milliseconds(time.monotonic()), int(value) - milliseconds(sent)
            if self._offset is None or not lowest <= self._offset <= highest:
                self._offset = highest

    def at(self, moment: float) -> int | None:
        """Returns a time by the node's clock, or None if the clock is unknown."""
        return None if self._offset is None else self._offset + milliseconds(moment)


def milliseconds(seconds: float) -> int:
    return int(seconds * 1000)


class Cluster:
    """The ring, the clocks of the nodes, and the proxies."""

    def __init__(self, members: Sequence[str], data_dir: str | None, proxies: Sequence[str], ca: str | None, cert: str | None,
                 key: str | None, service: str | None = None) -> None:
        if service and not SERVICE.fullmatch(service):
            raise ValueError(f"service {service!r} is not 1 to 64 of A-Z a-z 0-9 . _ -, beginning with a letter or digit")
        if service and data_dir:
            data_dir = os.path.join(data_dir, "services", service)
        self.service = service or ""
        if (cert or key) and not (ca and cert and key):
            raise ValueError("a certificate needs all of ca, cert and key")
        self.security = Security(ca, cert, key, self._settings) if ca else None
        self.scheme = "https" if ca else "http"
        self.proxies = [read_proxy(proxy) for proxy in proxies]
        self.names = Names()
        self.watch = NodeWatch(self.security, self.names)
        control = Members(members, self.security, self.names, data_dir, self.service)
        self.follower = Follower(control, RingFile(data_dir) if data_dir else None, self.watch.follow)
        self._clocks: dict[str, NodeClock] = {}
        self._turn = itertools.count(random.randrange(1 << 16))

    def _settings(self) -> dict[str, Any]:
        return self.ring.settings if self.ring else {}

    @property
    def ring(self) -> Ring | None:
        return self.follower.ring

    def turn(self) -> int:
        """Returns a number that is higher each time, to distribute requests."""
        return next(self._turn)

    def run(self) -> None:
        """Follows the ring, until close is called."""
        self.watch.is_closed = False
        self.follower.run()

    def close(self) -> None:
        self.watch.is_closed = True
        self.follower.close()

    def reset(self) -> None:
        """Forgets threads and connections. A child process calls it."""
        self.names.reset()
        self.watch.reset()
        self.follower.reset()

    def is_reachable(self, node: Node) -> bool:
        """Whether a request should be sent to a node, and not to a proxy."""
        return node.status != "down" and host_port(node) not in self.watch.unreachable

    def lose(self, address: str) -> None:
        """Sends further requests for a node to a proxy at once, until a probe reaches the node."""
        if self.proxies:
            self.watch.lose(address)

    def clock(self, node: Node) -> NodeClock:
        return self._clocks.get(node.id) or self._clocks.setdefault(node.id, NodeClock())


def read_proxy(text: str) -> str:
    url = urllib.parse.urlsplit(text)
    if url.scheme not in ("http", "https") or not url.hostname or url.path not in ("", "/") or url.query:
        raise ValueError(f"proxy {text!r} is not a base URL such as http://10.0.0.1:8080")
    return f"{url.scheme}://{url.netloc}"
