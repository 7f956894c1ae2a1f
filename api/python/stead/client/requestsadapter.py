"""The transport for requests."""
from __future__ import annotations

import io
from http import HTTPStatus
from typing import Any, Iterator, Mapping
from urllib.parse import urlsplit

import requests
import urllib3
from requests.adapters import BaseAdapter, HTTPAdapter
from requests.structures import CaseInsensitiveDict
from urllib3.exceptions import ConnectTimeoutError, HTTPError, MaxRetryError, ProtocolError

from .body import Body
from .delivery import CONNECT_TIMEOUT, Delivery, Disconnected, Read, Response, Send, Unreachable, Wait, replace_own
from .requestspools import Nodes
from .transport import CONNECTIONS_MAX, Transport, run

FILE_PART = 64 << 10  # bytes that are read of a file at a time


class RequestsAdapter(Transport, BaseAdapter):
    __doc__ = Transport.__doc__

    def _open_pools(self) -> None:
        self._nodes = Nodes(self.cluster.security, self.cluster.watch.connections)
        self._proxies = HTTPAdapter(pool_maxsize=CONNECTIONS_MAX)

    def close(self) -> None:
        """Closes idle connections, and stops following the ring until the next request."""
        self.cluster.close()
        self._nodes.close()
        self._proxies.close()

    def send(self, request: requests.PreparedRequest, stream: bool = False, timeout: Any = None, verify: Any = True, cert: Any = None,
             proxies: Any = None) -> requests.Response:
        """Sends a request. verify, cert and proxies are for a request that goes to one of the cluster's proxies."""
        self.cluster.run()
        attempts = Attempts(self, request, timeout, {"verify": verify, "cert": cert, "proxies": proxies})
        fields = [(encode(name), encode(value).strip(b" \t")) for name, value in attempts.headers.items()]
        delivery = Delivery(self.cluster, request.method or "GET", encode(attempts.target), fields, attempts.body, attempts.read_timeout)
        problem = run(delivery.steps(), attempts.carry_out)
        if problem:
            attempts.discard()
            attempts.response = urllib3.HTTPResponse(
                io.BytesIO(b"" if request.method == "HEAD" else problem.body()), problem.headers(), problem.status,
                reason=HTTPStatus(problem.status).phrase, preload_content=False, request_method=request.method)
        response: requests.Response = self._proxies.build_response(request, attempts.response)
        response.connection = self  # type: ignore[attr-defined]  # authentication sends further requests by it
        return response


def encode(text: str | bytes) -> bytes:
    return text.encode("latin-1") if isinstance(text, str) else text


class Attempts:
    """Carries out the steps of one request's delivery."""

    def __init__(self, adapter: RequestsAdapter, request: requests.PreparedRequest, timeout: Any, options: Mapping[str, Any]) -> None:
        self.adapter, self.request, self.options = adapter, request, options
        self.target = request.path_url
        self.headers = headers_of(request)
        self.response: Any = None  # the last one, of urllib3
        self.connect_timeout, self.read_timeout = split_timeout(timeout)
        self.body = body_of(request)

    def carry_out(self, step: Read | Wait | Send) -> Response | None:
        if isinstance(step, Read):
            self.body.read(step.limit)
        elif isinstance(step, Wait):
            self.discard()
            self.adapter.cluster.follower.wait(step.ring, step.seconds)
        else:
            return self.exchange(step)
        return None

    def exchange(self, step: Send) -> Response:
        self.discard()
        request = requests.PreparedRequest()
        request.method, request.url, request.headers = self.request.method, step.base + self.target, CaseInsensitiveDict(self.headers)
        if self.request.body is not None:
            request.body = self.body_to_send()
        try:
            if step.headers is None:
                if step.proxy_headers:
                    replace_own(request.headers, step.proxy_headers)
                response = self.adapter._proxies.send(request, True, (self.connect_timeout, self.read_timeout), **self.options).raw
            else:
                replace_own(request.headers, step.headers)
                connect_timeout = min(self.connect_timeout or CONNECT_TIMEOUT, CONNECT_TIMEOUT)
                response = self.adapter._nodes.send(request, True, (connect_timeout, self.read_timeout))
        except (requests.ConnectionError, HTTPError) as error:
            error.request = self.request  # type: ignore[union-attr]
            failure = classify(error)
            if failure:
                raise failure from None
            raise
        self.response = response
        return Response(response.status, {} if step.headers is None else replace_own(response.headers, step.response_headers))

    def body_to_send(self) -> Any:
        body = self.body
        if body.content is None:
            return body.stream()
        return body.content if body.length >= 0 else iter([body.content])  # without a length, requests expects parts

    def discard(self) -> None:
        """Frees the connection of the last response."""
        response, self.response = self.response, None
        if response:
            try:
                response.read(4 << 10)
            except HTTPError:
                pass
            response.close()


def headers_of(request: requests.PreparedRequest) -> dict[str, Any]:
    """Returns the headers that a node or proxy gets."""
    headers = dict(request.headers.items())
    if "Host" not in request.headers:
        headers["Host"] = urlsplit(request.url or "").netloc.rpartition("@")[2]
    if "Content-Length" in request.headers:  # requests also sets Transfer-Encoding for every generator, but sends no chunks then
        return {name: value for name, value in headers.items() if name.lower() != "transfer-encoding"}
    return headers


def split_timeout(timeout: Any) -> Any:
    """Returns the seconds to connect, and to wait for data. None: without an end."""
    if isinstance(timeout, urllib3.Timeout):
        timeout = timeout.clone()
        timeout.start_connect()
        timeout = timeout.connect_timeout, timeout.read_timeout
    connect, read = timeout if isinstance(timeout, tuple) else (timeout, timeout)
    return [seconds if isinstance(seconds, (int, float)) else None for seconds in (connect, read)]


def classify(error: Exception) -> Unreachable | Disconnected | None:
    """Says what a failure means for the request, None if that is unknown."""
    cause = error.args[0] if isinstance(error, requests.ConnectionError) and error.args else error
    reason = cause.reason if isinstance(cause, MaxRetryError) else cause
    if isinstance(reason, ConnectTimeoutError):
        return Unreachable(error)
    return Disconnected(error) if isinstance(reason, (ProtocolError, OSError)) else None


def body_of(request: requests.PreparedRequest) -> Body:
    """Returns the body of a request, which can be text, bytes, a file, or an iterator."""
    source: Any = request.body
    length = int(request.headers.get("Content-Length") or (0 if source is None else -1))
    if source is None or isinstance(source, (str, bytes, bytearray)):
        return Body(length, encode_text(source or b""), ())
    if not hasattr(source, "read"):
        return Body(length, None, source)
    start = getattr(request, "_body_position", None)  # where the file is to be read from

    def rewind() -> Iterator[bytes]:
        source.seek(start)
        return read_file(source)

    return Body(length, None, read_file(source), rewind if isinstance(start, int) else None)


def read_file(file: Any) -> Iterator[bytes]:
    while True:
        part = file.read(FILE_PART)
        if not part:
            return
        yield encode_text(part)


def encode_text(text: str | bytes | bytearray) -> bytes:
    return text.encode() if isinstance(text, str) else bytes(text)
