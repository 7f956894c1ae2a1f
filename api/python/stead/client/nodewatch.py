"""Notices nodes that hang or cannot be reached, so that requests do not wait for them."""
from __future__ import annotations

import errno
import socket
import threading
import time
from typing import Any, Callable, Iterable

from .names import Names
from .ring import Node, Ring
from .security import Security

PROBE_TIMEOUT = PROBE_INTERVAL = 0.5  # seconds
SILENCE_MAX = 10.0  # seconds that requests wait for a node that is down and silent if no other node has its slots: it may come back
SWEEP_MIN = 16  # connections to a node from which on the closed ones are forgotten


class Connections:
    """The connections to nodes, by IP address and port. They can be ended while requests wait on them."""

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._open: dict[str, list[Any]] = {}  # some may be closed

    def add(self, address: str, connection: Any) -> None:
        """Adds a socket, of any library."""
        with self._lock:
            known = self._open.setdefault(address, [])
            if len(known) >= SWEEP_MIN and not len(known) & len(known) - 1:  # a power of two, so that it rarely takes long
                known[:] = filter(is_open, known)
            known.append(connection)

    def addresses(self) -> list[str]:
        """Returns where connections are open."""
        with self._lock:
            self._open = {address: [*filter(is_open, known)] for address, known in self._open.items() if any(map(is_open, known))}
            return list(self._open)

    def end(self, address: str) -> None:
        with self._lock:
            connections = self._open.pop(address, [])
        for connection in connections:
            try:
                with socket.fromfd(connection.fileno(), socket.AF_INET, socket.SOCK_STREAM) as same:  # event loops hide theirs
                    same.shutdown(socket.SHUT_RDWR)
            except (OSError, ValueError):
                pass  # it has ended


def is_open(connection: Any) -> bool:
    return bool(connection.fileno() >= 0)


class NodeWatch:
    """Probes the nodes that are down and have connections, and those that could not be reached. Its thread runs while there are any."""

    def __init__(self, security: Security | None, names: Names) -> None:
        self.security, self.names = security, names
        self.reset()

    def reset(self) -> None:
        """Forgets everything. A child process calls it: it must not end the connections of its parent."""
        self.connections = Connections()
        self.unreachable: set[str] = set()  # addresses of nodes; requests for them go to a proxy
        self.silent: set[str] = set()  # connections to these IP addresses and ports were ended
        self._ring: Ring | None = None
        self._silent_since: dict[str, float] = {}
        self._lock = threading.Lock()
        self._is_running = self._is_stale = False
        self.is_closed = False  # the thread is to end

    def lose(self, address: str) -> None:
        """Records that a node cannot be reached from here, until a probe reaches it."""
        self.unreachable.add(address)
        self._wake()

    def follow(self, ring: Ring) -> None:
        """Is called with each new ring."""
        self._ring = ring
        if self.silent or any(node.status == "down" for node in ring.nodes.values()):
            self._wake()

    def _wake(self) -> None:
        with self._lock:
            self._is_stale = True
            if not self._is_running:
                self._is_running = True
                threading.Thread(target=self._run, name="stead nodes", daemon=True).start()

    def _run(self) -> None:
        while True:
            with self._lock:
                self._is_stale = False
            is_busy = self._ring is not None and not self.is_closed and self._probe_all(self._ring)
            with self._lock:
                if not is_busy and not self._is_stale:
                    self._is_running = False
                    return
            time.sleep(PROBE_INTERVAL if is_busy else 0)

    def _probe_all(self, ring: Ring) -> bool:
        """Returns whether there was anything to probe."""
        serving = {host_port(node) for node in ring.nodes.values() if node.status != "down"}
        places = {self.names.place(address) for address in serving}
        self.silent -= places
        self.unreachable &= serving
        down = [address for address in self.connections.addresses() if address not in places]
        self._silent_since = {address: since for address, since in self._silent_since.items() if address in down}
        lost = list(self.unreachable)
        in_parallel(lambda address: self._judge(ring, address), down)
        in_parallel(self._try_again, lost)
        return bool(down or lost)

    def _try_again(self, address: str) -> None:
        if not self._probe(address):
            self.unreachable.discard(address)

    def _judge(self, ring: Ring, address: str) -> None:
        """Ends the connections to a node that is down and silent."""
        if not is_silence(self._probe(address)):
            self._silent_since.pop(address, None)  # it may still complete its requests
            return
        since = self._silent_since.setdefault(address, time.monotonic())
        if not self._is_primary(ring, address) or time.monotonic() - since > SILENCE_MAX:
            self.silent.add(address)
            self.connections.end(address)

    def _is_primary(self, ring: Ring, address: str) -> bool:
        """Whether the node at an address is to serve any slot."""
        return any(self.names.place(host_port(node)) == address for node in ring.primaries())

    def _is_plain(self, address: str) -> bool:
        """Whether the node at an address has no TLS."""
        nodes = self._ring.nodes.values() if self._ring else []
        return any(is_plain(node) and address in (host_port(node), self.names.place(host_port(node))) for node in nodes)

    def _probe(self, address: str) -> OSError | None:
        """Waits for any response to a request over a new connection. Returns the error if there is none."""
        try:
            host, _, port = self.names.wait(address, PROBE_TIMEOUT).rpartition(":")
            with socket.create_connection((host.strip("[]"), int(port)), PROBE_TIMEOUT) as plain:
                connection = self.security.nodes.wrap_socket(plain) if self.security and not self._is_plain(address) else plain
                with connection:
                    connection.sendall(f"OPTIONS * HTTP/1.1\r\nHost: {address}\r\n\r\n".encode())
                    connection.recv(1)
        except OSError as error:
            return error
        return None


def is_silence(error: OSError | None) -> bool:
    """Whether a probe failed because nothing responded."""
    return isinstance(error, (socket.timeout, TimeoutError)) or error is not None and error.errno in (errno.EHOSTUNREACH, errno.ENETUNREACH)


def host_port(node: Node) -> str:
    """Returns a node's address without the prefix that says that the node understands HTTP/2, or has no TLS."""
    return node.address.rpartition("://")[2]


def is_plain(node: Node) -> bool:
    """Whether a node's address says that it has no TLS."""
    return node.address.startswith(("http://", "http+h2c://"))


def in_parallel(function: Callable[[Any], object], arguments: Iterable[Any]) -> None:
    threads = [threading.Thread(target=function, args=(argument,), daemon=True) for argument in arguments]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
