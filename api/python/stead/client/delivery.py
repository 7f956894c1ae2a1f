"""Decides how a request gets to the node that has the state of its key. It sends nothing itself: it yields steps."""
from __future__ import annotations

import math
import re
import time
from dataclasses import dataclass
from typing import Any, Generator, Mapping, NamedTuple, NoReturn, Sequence, Union
from urllib.parse import quote_from_bytes

from .body import Body
from .cluster import Cluster
from .groups import group_name
from .nodewatch import host_port, is_plain
from .problem import Problem
from .ring import Node, Ring
from .shardkey import BODY_MAX, NeedsBody, Request, find_key, is_for_alarms

# Limits of the attempts. They are those of a proxy. Times are in seconds.
REDIRECTS_MAX = 3  # 421 responses that are followed by one ring
CONNECT_TIMEOUT = 3.0  # for all attempts to connect; a replica takes over from its node in less
CONNECT_DELAY_MIN, CONNECT_DELAY_MAX = 0.01, 0.2
NAME_DELAY = 0.02  # between two looks whether the name server has responded
MISDIRECTED_DELAY, MISDIRECTED_MAX = 0.25, 10.0  # nodes may refuse a request for that long while its slot moves
DEADLINE_MAX = 60.0  # a node may begin with a request for that long if the client waits without an end

REPEATABLE = ("GET", "HEAD", "OPTIONS", "TRACE")
OWN = re.compile("stead[^a-z0-9]", re.IGNORECASE)  # how the headers between proxies and nodes begin

Fields = list[tuple[bytes, bytes]]


class Unanswered(Exception):
    """A request got no response."""

    def __init__(self, cause: Exception) -> None:
        super().__init__(cause)
        self.cause = cause

    def reraise(self) -> NoReturn:
        """Raises the error of the HTTP library as if it had not been caught."""
        raise self.cause from self.cause.__cause__ or self.cause.__context__


class Unreachable(Unanswered):
    """No connection could be made, so that nothing was sent."""


class Disconnected(Unanswered):
    """The connection ended before a response."""


class Read(NamedTuple):
    """The content of the body is to be set, unless it is longer than the limit."""

    limit: int


class Wait(NamedTuple):
    """Nothing is to be done until there is a newer ring, or some seconds have passed."""

    ring: Ring
    seconds: float


class Send(NamedTuple):
    """The request is to be sent, with its whole body. The result is the Response.

    If there is none, Unreachable or Disconnected is thrown. An earlier response is not needed any more.
    """

    base: str  # URL of the node or proxy
    headers: Mapping[str, str] | None = None  # see replace_own; None for proxies, which do that themselves
    response_headers: Mapping[str, str] = {}  # the same, for the response
    proxy_headers: Mapping[str, str] = {}  # see replace_own; only for proxies, and empty if they are to get the request as it is


@dataclass
class Response:
    status: int
    headers: Mapping[str, str]  # at least those between nodes and proxies, with names such as Stead-Epoch


Steps = Generator[Union[Read, Wait, Send], Union[Response, None], Union[Problem, None]]


class Delivery:
    """Brings one request to its node."""

    node: Node
    ring: Ring

    def __init__(self, cluster: Cluster, method: str, target: bytes, headers: Sequence[tuple[bytes, bytes]], body: Body,
                 timeout: float | None) -> None:
        """timeout is how many seconds the client waits for the response."""
        self.cluster, self.target, self.headers, self.body = cluster, target, headers, body
        self.timeout = DEADLINE_MAX if timeout is None else min(timeout, DEADLINE_MAX)
        self.until = math.inf if timeout is None else time.monotonic() + timeout
        fields = {name.lower(): value for name, value in headers}
        self.is_repeatable = method.upper() in REPEATABLE or bool(fields.get(b"idempotency-key"))
        self.shows_node = fields.get(b"stead-show") == b"node"  # the client asks which node responds
        self.key: bytes | None = None  # None: any node can have the request
        self.slot = self.epoch = 0
        self.knows_clock = False  # a node has refused the request because of its deadline
        self.redirects = 0  # 421 responses that were followed by this ring
        self.sent = 0.0  # when the last attempt began
        self.misdirected_until = self.connect_until = 0.0
        self.connect_delay = CONNECT_DELAY_MIN

    def steps(self) -> Steps:
        """Yields what is to be done. Returns None if the last response is for the client, and otherwise the problem."""
        try:
            yield from self._deliver()
            return None
        except Problem as problem:
            return (yield from self._ask_proxies(problem)) if problem.by_proxy else problem

    def _deliver(self) -> Steps:
        yield from self._route()
        while True:
            self.sent = time.monotonic()
            place = self.cluster.names.place(host_port(self.node))
            if not place:
                yield from self._await_name()
                continue
            scheme = "http" if is_plain(self.node) else self.cluster.scheme
            try:
                response = yield Send(f"{scheme}://{place}", self._own_headers(), self._shown_headers())
            except Unanswered as failure:
                yield from self._retry(failure, place)
                continue
            assert response
            self.cluster.clock(self.node).learn(response.headers.get("Stead-Clock"), self.sent)
            if not self._is_refused(response):
                return None
            yield from self._redirect(response.headers)

    def _route(self) -> Steps:
        """Finds key, slot and node by the current ring."""
        ring = self.cluster.ring
        if ring is None:
            raise Problem("no_ring", "there is no ring yet: no member of the control plane has responded", by_proxy=True)
        self.ring = ring
        if ring.settings.get("sessions"):
            raise Problem("no_key", "the service has the setting sessions, and only a proxy routes by sessions: configure one",
                          by_proxy=True)
        request, is_lenient = Request(self.target, self.headers, self.body.length, self.body.content), bool(ring.settings.get("cache"))
        try:
            key = find_key(ring.rules, request, is_lenient)
        except NeedsBody:
            yield Read(BODY_MAX)
            request.body = self.body.content
            request.length = BODY_MAX + 1 if request.body is None else len(request.body)
            key = find_key(ring.rules, request, is_lenient)
        if key is None and ring.settings["no_key"] == "new" and not is_for_alarms(self.target):
            key = self.key or ring.fresh_key()  # a request that is routed again keeps its key
        self.key = key
        if self.key is None:
            self._choose(self._any_node(ring))
            return None
        self.slot = ring.slot(self.key)
        if ring.groups:
            self.key = group_name(self.slot, ring.groups)
        self.epoch, node = ring.primary(self.slot)
        if not node:
            raise Problem("slot_unassigned", f"slot {self.slot} has no node in ring {ring.version}")
        self._choose(node)
        return None

    def _any_node(self, ring: Ring) -> Node:
        if ring.settings["no_key"] == "sticky":
            raise Problem("no_key", "the request has no key, and only a proxy gives out keys: configure one", by_proxy=True)
        is_lenient = ring.settings.get("cache") and any(rule.source == "json" for rule in ring.rules)
        if not (ring.settings["no_key"] == "any" or is_lenient) or is_for_alarms(self.target):
            raise Problem("no_key", "no key rule of the cluster applies to the request",
                          "stead cluster show lists the rules; stead explain applies them to a request")
        if not ring.up:
            raise Problem("owner_down", f"no node is up in ring {ring.version}")
        up = [node for node in ring.up if self.cluster.is_reachable(node)] or ring.up
        return up[self.cluster.turn() % len(up)]

    def _choose(self, node: Node) -> None:
        self.node = node
        if not self.cluster.is_reachable(node):
            raise self._owner_down("it cannot be reached")

    def _owner_down(self, reason: str) -> Problem:
        return Problem("owner_down", f"node {self.node.id} is {self.node.status} in ring {self.ring.version}: {reason}", by_proxy=True)

    def _own_headers(self) -> dict[str, str]:
        headers = {"Stead-Cluster": self.ring.cluster, "Stead-Node": self.node.id}
        if self.key is not None:
            headers.update({"Stead-Key": encode_key(self.key), "Stead-Slot": str(self.slot), "Stead-Epoch": str(self.epoch)})
        expires = self.cluster.clock(self.node).at(self.sent + self.timeout)
        if expires is not None:
            headers["Stead-Expires"] = str(expires)
        return headers

    def _shown_headers(self) -> dict[str, str]:
        if not self.shows_node:
            return {}
        return {"Stead-Node": self.node.id, **({} if self.key is None else {"Stead-Slot": str(self.slot), "Stead-Epoch": str(self.epoch)})}

    def _is_refused(self, response: Response) -> bool:
        """Whether the node does not have the slot, or is another node. A service can respond with 421 itself, without these headers."""
        headers = response.headers
        return response.status == 421 and ("Stead-Node" in headers or self.key is not None and "Stead-Epoch" in headers)

    def _redirect(self, headers: Mapping[str, str]) -> Steps:
        """Decides where to send a request that a node has refused."""
        if not self.body.is_replayable:
            raise Problem("slot_moving", f"slot {self.slot} is moving to another node: the request's body is too long to be sent again")
        if "Stead-Node" in headers:  # another node is at the address
            yield from self._reconnect("another node is at its address", time.monotonic())
            return None
        if "Stead-Clock" in headers and not self.knows_clock:  # it has refused a write that could be late; now its clock is known
            self.knows_clock = True
            return None
        epoch, owner = headers.get("Stead-Epoch", ""), self.ring.node(headers.get("Stead-Owner", ""))
        if epoch.isdigit() and int(epoch) > self.epoch and owner and owner.status != "down" and self.redirects < REDIRECTS_MAX:
            self.redirects += 1
            self.epoch, self.node = int(epoch), owner
            return None
        now = time.monotonic()
        self.misdirected_until = self.misdirected_until or min(now + MISDIRECTED_MAX, self.until)
        if now >= self.misdirected_until:
            raise Problem("slot_moving", f"slot {self.slot} is moving to another node: no newer ring arrived in time")
        previous = self.ring
        yield Wait(previous, MISDIRECTED_DELAY)
        yield from self._route()
        if self.ring is not previous:
            self.redirects = 0
        return None

    def _await_name(self) -> Steps:
        """Waits a moment for the name server."""
        self.connect_until = self.connect_until or min(self.sent + CONNECT_TIMEOUT, self.until)
        if self.sent >= self.connect_until:
            self.cluster.lose(host_port(self.node))
            raise self._owner_down(f"its name cannot be looked up: {self.cluster.names.failure(host_port(self.node))}")
        yield Wait(self.ring, NAME_DELAY)
        if self.cluster.ring is not self.ring:
            yield from self._route()
        return None

    def _retry(self, failure: Unanswered, place: str) -> Steps:
        """Decides whether to send a request again that got no response."""
        if isinstance(failure, Disconnected) and not (self.is_repeatable and self.body.is_replayable):
            if place in self.cluster.watch.silent:
                raise Problem("owner_timeout", f"node {self.node.id} is down and does not respond")
            failure.reraise()
        if isinstance(failure, Disconnected):
            yield from self._reconnect(str(root(failure.cause)), time.monotonic())
            return None
        address = host_port(self.node)
        self.cluster.names.skip(address)
        # Without proxies it is tried at least twice: packets may get lost, and this program may have had no CPU.
        since = self.sent if self.cluster.proxies else time.monotonic()
        try:
            yield from self._reconnect(str(root(failure.cause)), since)
        except Problem as problem:
            if problem.code == "owner_down" and address == host_port(self.node):
                self.cluster.lose(address)
            raise
        return None

    def _reconnect(self, reason: str, since: float) -> Steps:
        """Waits a moment and routes the request again, possibly by a newer ring. since is when the failed attempt began."""
        self.connect_until = self.connect_until or min(since + CONNECT_TIMEOUT, self.until)
        if not self.body.is_replayable:
            raise self._owner_down(reason)
        if time.monotonic() + self.connect_delay >= self.connect_until:
            yield from self._replace_node(reason)
            return None
        yield Wait(self.ring, self.connect_delay)
        self.connect_delay = min(2 * self.connect_delay, CONNECT_DELAY_MAX)
        yield from self._route()
        return None

    def _replace_node(self, reason: str) -> Steps:
        """Routes the request again if its slot has another node by now."""
        previous, problem = self.node, self._owner_down(reason)
        if self.key is None or self.ring is self.cluster.ring or time.monotonic() >= self.until:
            raise problem
        yield from self._route()
        if self.node == previous:
            raise problem
        self.connect_until, self.connect_delay = 0.0, CONNECT_DELAY_MIN
        return None

    def _ask_proxies(self, problem: Problem) -> Steps:
        """Sends the request to a proxy. Returns the problem if none can be reached."""
        proxies, first = self.cluster.proxies, self.cluster.turn()
        headers = {"Stead-Service": self.cluster.service} if self.cluster.service else {}  # a proxy whose routes choose another one refuses
        for i in range(len(proxies)):
            if not self.body.is_replayable:
                break
            try:
                yield Send(proxies[(first + i) % len(proxies)], proxy_headers=headers)
                return None
            except Unreachable:
                continue
            except Disconnected as failure:
                failure.reraise()
        return problem


def replace_own(headers: Any, own: Mapping[str, str]) -> dict[str, str]:
    """Replaces the headers between proxies and nodes, in a mapping of requests or urllib3. Returns the former ones."""
    former = {name.title(): headers.pop(name) for name in [*filter(OWN.match, headers)]}
    for name, value in own.items():
        headers[name] = value
    return former


def replace_own_fields(fields: Fields, own: Mapping[str, str]) -> tuple[Fields, dict[str, str]]:
    """Does the same for a list. Returns the new list, and the former headers."""
    kept, former = [], {}
    for field in fields:
        name = field[0].decode("latin-1")
        if OWN.match(name):
            former[name.title()] = field[1].decode("latin-1")
        else:
            kept.append(field)
    return kept + [(name.encode(), value.encode()) for name, value in own.items()], former


def root(error: BaseException) -> BaseException:
    """Returns the first of the errors that led to an error."""
    while earlier := error.__cause__ or error.__context__:
        error = earlier
    return error


def encode_key(key: bytes) -> str:
    """Percent-encodes a key. Each key has exactly one encoding."""
    return quote_from_bytes(key, safe="")
