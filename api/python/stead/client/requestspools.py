"""The connections of the transport for requests to the nodes."""
from __future__ import annotations

import time
from typing import Any

import urllib3
from requests.adapters import HTTPAdapter
from urllib3.connection import HTTPConnection, HTTPSConnection
from urllib3.exceptions import ConnectTimeoutError, HTTPError, NewConnectionError

from .nodewatch import Connections
from .security import Security
from .transport import CONNECTIONS_MAX, IDLE_MAX

POOLS_MAX = 1024  # nodes to which connections are kept


class Nodes(HTTPAdapter):
    """An adapter whose send returns urllib3's response. It leaves out the work that HTTPAdapter does for proxies and cookies."""

    def __init__(self, security: Security | None, connections: Connections) -> None:
        self.security, self.connections = security, connections
        self._pools: dict[str, Any] = {}  # by base URL: the pool manager takes as long to find a pool as a proxy for a whole request
        super().__init__(POOLS_MAX, CONNECTIONS_MAX)

    def init_poolmanager(self, connections: int, maxsize: int, block: bool = False, **options: Any) -> None:
        if self.security:
            options.update(ssl_context=self.security.nodes, assert_hostname=False)
        super().init_poolmanager(connections, maxsize, block, **options)
        self.poolmanager.pool_classes_by_scheme = {
            "http": pool_class(urllib3.HTTPConnectionPool, HTTPConnection, self.connections),
            "https": pool_class(urllib3.HTTPSConnectionPool, HTTPSConnection, self.connections)}

    def close(self) -> None:
        self._pools = {}
        super().close()

    def get_connection(self, url: Any, proxies: Any = None) -> Any:
        base = split_url(url)[0]
        pool = self._pools.get(base)
        if pool is None:
            if len(self.poolmanager.pools) >= POOLS_MAX:
                self._pools = {}  # the manager closes one of the pools
            pool = self._pools[base] = self.poolmanager.connection_from_url(base)
        return pool

    def get_connection_with_tls_context(self, request: Any, verify: Any, proxies: Any = None, cert: Any = None) -> Any:
        """Takes the place of get_connection from version 2.32 on."""
        return self.get_connection(request.url)

    def request_url(self, request: Any, proxies: Any) -> str:
        return split_url(request.url)[1]

    def cert_verify(self, conn: Any, url: Any, verify: Any, cert: Any) -> None:
        """The ssl_context does that."""

    def build_response(self, req: Any, resp: Any) -> Any:
        return resp


def split_url(url: str) -> tuple[str, str]:
    """Returns the base and the target of a URL that has a path."""
    at = url.index("/", len("https://"))
    return url[:at], url[at:]


def pool_class(pool: Any, connection: Any, connections: Connections) -> Any:
    """Returns a class like a pool of urllib3, for connections to nodes."""
    class Connection(connection):  # type: ignore[misc]
        def connect(self) -> None:
            """Records the connection. Reports every failure before the request is sent in the same way."""
            try:
                super().connect()
            except ConnectTimeoutError:
                raise
            except (OSError, HTTPError) as error:
                raise NewConnectionError(self, str(error)) from error
            connections.add(f"[{self.host}]:{self.port}" if ":" in self.host else f"{self.host}:{self.port}", self.sock)

    class Pool(pool):  # type: ignore[misc]
        """Closes connections that were idle for long: the node may be closing them, too."""

        ConnectionCls = Connection

        def _get_conn(self, timeout: float | None = None) -> Any:
            connection = super()._get_conn(timeout)
            if time.monotonic() - getattr(connection, "idle_since", time.monotonic()) > IDLE_MAX:
                connection.close()
            return connection

        def _put_conn(self, connection: Any) -> None:
            if connection:
                connection.idle_since = time.monotonic()
            super()._put_conn(connection)

    return Pool
