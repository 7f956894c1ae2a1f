"""The transports for httpx."""
from __future__ import annotations

import functools
import ssl
import time
from typing import Any, AsyncIterator, Iterator

import anyio
import httpx

from .body import AsyncBody
from .delivery import CONNECT_TIMEOUT, Delivery, Disconnected, Read, Response, Send, Unreachable, Wait, replace_own_fields
from .problem import Problem
from .transport import CONNECTIONS_MAX, IDLE_MAX, Transport, arun, run

LIMITS = httpx.Limits(max_connections=None, max_keepalive_connections=CONNECTIONS_MAX, keepalive_expiry=IDLE_MAX)
RING_INTERVAL = 0.02  # seconds between two looks at the ring, in an event loop


class HTTPXTransport(Transport, httpx.BaseTransport):
    __doc__ = Transport.__doc__

    def _open_pools(self) -> None:
        self._nodes = httpx.HTTPTransport(verify=tls_of(self), trust_env=False, limits=LIMITS)
        self._proxies = httpx.HTTPTransport(verify=has_tls_proxy(self), limits=LIMITS)

    def close(self) -> None:
        """Closes idle connections, and stops following the ring until the next request."""
        self.cluster.close()
        self._nodes.close()
        self._proxies.close()

    def handle_request(self, request: httpx.Request) -> httpx.Response:
        """Sends a request."""
        self.cluster.run()
        attempts = Attempts(self, request)
        problem = run(attempts.steps(), attempts.carry_out)
        if problem:
            attempts.discard()
        return attempts.result(problem)


class AsyncHTTPXTransport(Transport, httpx.AsyncBaseTransport):
    __doc__ = Transport.__doc__

    def _open_pools(self) -> None:
        self._nodes = httpx.AsyncHTTPTransport(verify=tls_of(self), trust_env=False, limits=LIMITS)
        self._proxies = httpx.AsyncHTTPTransport(verify=has_tls_proxy(self), limits=LIMITS)

    async def aclose(self) -> None:
        """Closes idle connections, and stops following the ring until the next request."""
        await anyio.to_thread.run_sync(self.cluster.close)
        await self._nodes.aclose()
        await self._proxies.aclose()

    async def handle_async_request(self, request: httpx.Request) -> httpx.Response:
        """Sends a request."""
        self.cluster.run()
        attempts = AsyncAttempts(self, request)
        problem = await arun(attempts.steps(), attempts.carry_out)
        if problem:
            await attempts.discard()
        return attempts.result(problem)


def tls_of(transport: Transport) -> Any:
    security = transport.cluster.security
    return security.nodes if security else False


def has_tls_proxy(transport: Transport) -> bool:
    """Without one, the certificates of public authorities need not be loaded, which takes longer than all else."""
    return any(proxy.startswith("https:") for proxy in transport.cluster.proxies)


@functools.lru_cache(1024)
def parse_base(text: str) -> tuple[bytes, bytes, int | None]:
    """Returns the scheme, host and port of a node or proxy."""
    base = httpx.URL(text)
    return base.raw_scheme, base.raw_host, base.port


class Address(httpx.URL):
    """A request's URL at a node or proxy. httpx takes long to make a URL, and sends a request by four of its parts."""

    raw_scheme = raw_host = raw_path = b""
    port: int | None = None

    def __init__(self, base: str, target: bytes) -> None:
        self._base, self.raw_path = base, target
        self.raw_scheme, self.raw_host, self.port = parse_base(base)

    def __getattr__(self, name: str) -> Any:
        """Makes the whole URL for a caller that needs more of it, such as a tracer."""
        return getattr(httpx.URL(object.__getattribute__(self, "_base") + self.raw_path.decode()), name)


class BaseAttempts:
    """One request, and the last response to it."""

    def __init__(self, transport: Any, request: httpx.Request) -> None:
        self.transport, self.request = transport, request
        self.timeout = request.extensions.get("timeout", {})
        self.body = body_of(request)
        self.fields, self.target = request.headers.raw, request.url.raw_path
        self.response: httpx.Response | None = None

    def steps(self) -> Any:
        headers = [(name, value.strip(b" \t")) for name, value in self.fields]
        return Delivery(self.transport.cluster, self.request.method, self.target, headers, self.body, self.timeout.get("read")).steps()

    def prepare(self, step: Send) -> tuple[Any, httpx.Request]:
        """Returns the pool of connections to use, and the request to send."""
        fields, timeout = self.fields, self.timeout
        if step.headers is not None:
            fields, _ = replace_own_fields(fields, step.headers)
            timeout = {**timeout, "connect": min(timeout.get("connect") or CONNECT_TIMEOUT, CONNECT_TIMEOUT)}
        elif step.proxy_headers:
            fields, _ = replace_own_fields(fields, step.proxy_headers)
        stream = Stream(self.body) if self.body.content is None else httpx.ByteStream(self.body.content)
        extensions = {**self.request.extensions, "timeout": timeout, "trace": self.trace(step.base.partition("://")[2])}
        request = httpx.Request(self.request.method, self.request.url, headers=fields, stream=stream, extensions=extensions)
        request.url = Address(step.base, self.target)
        return self.transport._proxies if step.headers is None else self.transport._nodes, request

    def trace(self, address: str) -> Any:
        """Returns a function that httpcore calls with each event. It records new connections."""
        trace = self.request.extensions.get("trace")

        def record(event: str, details: dict[str, Any]) -> Any:
            if event in ("connection.connect_tcp.complete", "connection.start_tls.complete"):
                self.transport.cluster.watch.connections.add(address, details["return_value"].get_extra_info("socket"))
            return trace(event, details) if trace else self.done()

        return record

    def done(self) -> Any:
        """Returns what a function for events returns."""
        return None

    def accept(self, step: Send, response: httpx.Response) -> Response:
        self.response = response
        if step.headers is None:
            return Response(response.status_code, {})
        fields, own = replace_own_fields(response.headers.raw, step.response_headers)
        response.headers = httpx.Headers(fields)
        return Response(response.status_code, own)

    def result(self, problem: Problem | None) -> httpx.Response:
        if problem:
            content = b"" if self.request.method == "HEAD" else problem.body()
            return httpx.Response(problem.status, headers=problem.headers(), content=content)
        assert self.response
        return self.response


def classify(error: httpx.TransportError | ssl.SSLError) -> Unreachable | Disconnected | None:
    """Says what a failure means for the request, None if that is unknown."""
    if isinstance(error, (httpx.ConnectError, httpx.ConnectTimeout, ssl.SSLCertVerificationError)):  # the latter by old versions
        return Unreachable(error)
    if isinstance(error, httpx.RemoteProtocolError) and "disconnected" not in str(error):
        return None  # the response is malformed
    return Disconnected(error) if isinstance(error, (httpx.ReadError, httpx.WriteError, httpx.RemoteProtocolError)) else None


class Attempts(BaseAttempts):
    """Carries out the steps of one request's delivery."""

    def carry_out(self, step: Read | Wait | Send) -> Response | None:
        if isinstance(step, Read):
            self.body.read(step.limit)
            return None
        self.discard()
        if isinstance(step, Wait):
            self.transport.cluster.follower.wait(step.ring, step.seconds)
            return None
        pool, request = self.prepare(step)
        try:
            return self.accept(step, pool.handle_request(request))
        except (httpx.TransportError, ssl.SSLError) as error:
            failure = classify(error)
            if failure:
                raise failure from None
            raise

    def discard(self) -> None:
        """Frees the connection of the last response."""
        response, self.response = self.response, None
        if response:
            try:
                response.read()
            except httpx.RequestError:
                pass
            response.close()


class AsyncAttempts(BaseAttempts):
    """Does the same in an event loop."""

    async def done(self) -> None:
        pass

    async def carry_out(self, step: Read | Wait | Send) -> Response | None:
        if isinstance(step, Read):
            await self.body.aread(step.limit)
            return None
        await self.discard()
        if isinstance(step, Wait):
            until = time.monotonic() + step.seconds
            self.transport.cluster.follower.hurry()
            while self.transport.cluster.ring is step.ring and time.monotonic() < until:
                await anyio.sleep(min(RING_INTERVAL, step.seconds))
            return None
        pool, request = self.prepare(step)
        try:
            return self.accept(step, await pool.handle_async_request(request))
        except (httpx.TransportError, ssl.SSLError) as error:
            failure = classify(error)
            if failure:
                raise failure from None
            raise

    async def discard(self) -> None:
        response, self.response = self.response, None
        if response:
            try:
                await response.aread()
            except httpx.RequestError:
                pass
            await response.aclose()


def body_of(request: httpx.Request) -> AsyncBody:
    try:
        content = request.content
    except httpx.RequestNotRead:
        content = None
    length = request.headers.get("Content-Length")
    return AsyncBody(int(length) if length else -1 if "Transfer-Encoding" in request.headers else 0, content, request.stream)


class Stream(httpx.SyncByteStream, httpx.AsyncByteStream):
    """A body that is read while it is sent."""

    def __init__(self, body: AsyncBody) -> None:
        self.body = body

    def __iter__(self) -> Iterator[bytes]:
        return self.body.stream()

    def __aiter__(self) -> AsyncIterator[bytes]:
        return self.body.astream()
