"""Requests to the members of the control plane."""
from __future__ import annotations

import contextlib
import http.client
import json
import random
import socket
import threading
import urllib.parse
from dataclasses import dataclass
from typing import Any, Sequence

from .memberlist import MemberList
from .names import Names
from .nodewatch import in_parallel
from .security import Security

SURVEY_TIMEOUT = 0.5  # seconds that the other members have to name their cluster
PROBE_TIMEOUT = 2.0  # seconds for the same, if no request waits for it
CONNECT_TIMEOUT = 3.0  # seconds to look up a member's name
RESPONSE_MAX = 64 << 20  # bytes


class MemberError(Exception):
    """A member has not responded as it should. Another one may."""


class UnknownService(MemberError):
    """A member does not know the service."""

    def __init__(self, name: str) -> None:
        super().__init__(f"the cluster has no service {name}")


@dataclass
class Response:
    status: int
    kind: str  # media type
    cluster: str  # that the member belongs to
    body: bytes
    members: str  # the list in Stead-Members
    is_old: bool = False  # the member is from before services

    @property
    def code(self) -> str:
        """The code of the problem, if it is one."""
        try:
            return str(json.loads(self.body)["code"]) if self.kind == "application/problem+json" else ""
        except (ValueError, LookupError, TypeError):
            return ""


class Members:
    """The members. The preferred one gets the next request. Only one thread at a time may send requests."""

    def __init__(self, addresses: Sequence[str], security: Security | None, names: Names, data_dir: str | None = None,
                 service: str = "") -> None:
        if isinstance(addresses, str) or not addresses:
            raise ValueError("members must be a list of addresses, such as 10.0.0.1:7400")
        self.security, self.names, self.service = security, names, service
        self.addresses = [read_address(address, "https" if security else "http") for address in addresses]
        self.list = MemberList(self.addresses, data_dir)
        self.preferred = random.randrange(len(addresses))
        self._connection: http.client.HTTPConnection | None = None

    def resume(self) -> None:
        """Begins with the saved list. If that has none of the given addresses, it waits a moment for a member."""
        found = self._probe()
        if self.list.listed and not self.list.settled:
            found.wait(SURVEY_TIMEOUT)
        self._turn(0)

    def learn(self, response: Response, cluster: str) -> bool:
        """Takes the list of members from a response, if that is of the client's cluster. Returns whether the list is a new one."""
        is_new = response.cluster == cluster and self.list.learn(cluster, response.members)
        if is_new:
            self._probe()
        return is_new

    def skip(self) -> None:
        """Prefers the next member. An address that is not in use may work now."""
        self.close()
        self._turn(1)
        self._probe()

    def _turn(self, steps: int) -> None:
        """Moves on among the addresses that are in use now."""
        current = self.addresses[self.preferred]
        self.addresses = self.list.in_use
        if current in self.addresses:
            self.preferred = (self.addresses.index(current) + steps) % len(self.addresses)
        else:
            self.preferred = random.randrange(len(self.addresses))

    def _probe(self) -> threading.Event:
        """Finds out in the background which of the doubtful addresses lead to the cluster. The event is set when one does."""
        found = threading.Event()

        def probe(address: str) -> None:
            cluster = self._cluster_at(address, PROBE_TIMEOUT)
            self.list.record(address, cluster)
            if cluster == self.list.cluster:
                found.set()

        for address in self.list.doubtful:
            threading.Thread(target=probe, args=(address,), name="stead members", daemon=True).start()
        return found

    def _cluster_at(self, address: str, timeout: float) -> str:
        try:
            with contextlib.closing(self._connect(address, timeout)) as connection:
                return self._exchange(connection, "/livez", {}).cluster
        except MemberError:
            return ""

    def close(self) -> None:
        connection, self._connection = self._connection, None
        if connection:
            connection.close()

    def interrupt(self) -> None:
        """Ends a request that another thread waits for, if it has a connection."""
        connection = self._connection
        try:
            if connection and connection.sock:
                connection.sock.shutdown(socket.SHUT_RDWR)
        except (OSError, AttributeError):
            pass  # it has ended

    def get(self, path: str, accept: str, timeout: float, cluster: str = "") -> Response:
        """Sends a request to the preferred member."""
        if self.security:
            self.security.refresh()
        connection = self._connection = self._connection or self._connect(self.addresses[self.preferred], timeout)
        connection.timeout = timeout
        headers = {"Accept": accept, "Stead-Members": self.list.header}
        if cluster:
            headers["Stead-Cluster"] = cluster
        return self._exchange(connection, path, headers)

    def _exchange(self, connection: http.client.HTTPConnection, path: str, headers: dict[str, Any]) -> Response:
        """Sends a request to the API of the service. An old member has only the first one's paths, so the follower checks each ring."""
        if self.service:
            response = exchange(connection, f"/services/{self.service}{path}", headers)
            if response.status != 404 or not response.is_old:
                return response
        return exchange(connection, path, headers)

    def _connect(self, address: str, timeout: float) -> http.client.HTTPConnection:
        """Returns a connection that is opened with the first request."""
        try:
            place = self.names.wait(address, min(timeout, CONNECT_TIMEOUT))
        except OSError as error:
            raise MemberError(str(error)) from error
        if not self.security:
            return http.client.HTTPConnection(place, timeout=timeout)
        return http.client.HTTPSConnection(place, timeout=timeout, context=self.security.members)

    def agree_on(self, cluster: str) -> bool:
        """Whether more members belong to a cluster than to any other one. Others may have an address that was a member's."""
        named = [cluster]
        others = [address for member, address in enumerate(self.addresses) if member != self.preferred]
        in_parallel(lambda address: named.append(self._cluster_at(address, SURVEY_TIMEOUT)), others)
        return all(named.count(other) < named.count(cluster) for other in named if other not in ("", cluster))


def exchange(connection: http.client.HTTPConnection, path: str, headers: dict[str, Any]) -> Response:
    try:
        if connection.sock:
            connection.sock.settimeout(connection.timeout)
        connection.request("GET", path, headers=headers)
        response = connection.getresponse()
        body = response.read(RESPONSE_MAX + 1)
    except (OSError, http.client.HTTPException, AttributeError) as error:  # AttributeError: interrupt was called
        raise MemberError(f"{connection.host}:{connection.port}: {error or type(error).__name__}") from error
    if len(body) > RESPONSE_MAX:
        raise MemberError(f"{connection.host}:{connection.port}: the response is longer than {RESPONSE_MAX} bytes")
    kind = response.headers.get_content_type()
    is_old = "Stead-Cluster" in response.headers and "Stead-Service" not in response.headers
    cluster, members = response.headers.get("Stead-Cluster", ""), response.headers.get("Stead-Members", "")
    return Response(response.status, kind, cluster, body, members, is_old)


def read_address(text: str, scheme: str) -> str:
    """Returns host:port of a member that is given as that or as a base URL."""
    url = urllib.parse.urlsplit(text if "://" in text else f"{scheme}://{text}")
    try:
        valid = bool(url.hostname and url.port) and url.path in ("", "/") and not url.query and not url.username
    except ValueError:
        valid = False
    if valid and url.scheme in ("http", "https") and url.scheme != scheme:
        raise ValueError(f"member {text!r}: this client uses {scheme}, because it has {'a' if scheme == 'https' else 'no'} CA certificate")
    if not valid or url.scheme != scheme:
        raise ValueError(f"member {text!r} is neither host:port nor {scheme}://host:port")
    return url.netloc
