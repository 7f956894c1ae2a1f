"""What the transports for all HTTP libraries have in common."""
from __future__ import annotations

import os
import weakref
from typing import Any, Awaitable, Callable, Sequence

from .cluster import Cluster
from .delivery import Steps, Unanswered
from .problem import Problem

CONNECTIONS_MAX = 256  # idle connections to one node that are kept
IDLE_MAX = 4.0  # seconds; below the 5 s after which Node.js and uvicorn close idle connections


class Transport:
    """Sends requests to the nodes of a cluster. The host in the URL is only the request's Host.

    members are host:port of the control plane's members. data_dir is a directory for the last ring, with which a program can start while
    the control plane is away. proxies are base URLs: a request goes to one of them if its node cannot be reached from here, or if there is
    no ring. ca, cert and key are PEM files of a cluster with TLS.

    service is the service that gets the requests; by default the cluster's first one. Its ring is in services/NAME below data_dir. For a
    proxy to accept a request, its URL must match one of that service's routes.

    It waits up to 2 s for the ring. It raises ValueError if an argument is not valid, or if this version cannot use the ring. The first
    request starts a thread that follows the ring, also in each child process. Make one transport for each process. It is safe for threads.

    Timeouts are those of requests and httpx. A write that reaches its node after the timeout has no effect.

    A generator's body of more than 1 MB gets 503 slot_moving if its slot moves, so use a file or bytes. With httpx, an upload of several MB
    needs an Idempotency-Key, or it may fail while its slot moves.
    """

    def __init__(self, members: Sequence[str], *, data_dir: str | None = None, proxies: Sequence[str] = (), ca: str | None = None,
                 cert: str | None = None, key: str | None = None, service: str | None = None) -> None:
        self._arguments = members, {"data_dir": data_dir, "proxies": proxies, "ca": ca, "cert": cert, "key": key, "service": service}
        self.cluster = Cluster(members, data_dir, proxies, ca, cert, key, service)
        self._open_pools()
        weakref.finalize(self, self.cluster.close)
        _transports.add(self)

    def _open_pools(self) -> None:
        """Creates the pools of connections. A child process calls it, too: it must not use the connections of its parent."""
        raise NotImplementedError

    def _reset_after_fork(self) -> None:
        self.cluster.reset()
        self._open_pools()

    def __reduce__(self) -> Any:
        return create, (type(self), *self._arguments)


def create(kind: type[Transport], members: Sequence[str], options: dict[str, Any]) -> Transport:
    """Restores a transport that was pickled, as those of requests can be."""
    return kind(members, **options)


_transports: weakref.WeakSet[Transport] = weakref.WeakSet()


def _reset_all() -> None:
    for transport in list(_transports):
        transport._reset_after_fork()


if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_reset_all)


def run(steps: Steps, carry_out: Callable[[Any], Any]) -> Problem | None:
    """Carries out the steps of a delivery."""
    try:
        step = next(steps)
        while True:
            try:
                result = carry_out(step)
            except Unanswered as failure:
                step = steps.throw(failure)
            else:
                step = steps.send(result)
    except StopIteration as end:
        problem: Problem | None = end.value
        return problem


async def arun(steps: Steps, carry_out: Callable[[Any], Awaitable[Any]]) -> Problem | None:
    """Does the same as run in an event loop."""
    try:
        step = next(steps)
        while True:
            try:
                result = await carry_out(step)
            except Unanswered as failure:
                step = steps.throw(failure)
            else:
                step = steps.send(result)
    except StopIteration as end:
        problem: Problem | None = end.value
        return problem
