"""Sends requests to the nodes of a cluster, without a proxy: transports for requests and httpx.

    session = requests.Session()
    session.mount("http://shop/", stead.client.RequestsAdapter(["10.0.0.1:7400"]))

    httpx.Client(mounts={"http://shop": stead.client.HTTPXTransport(["10.0.0.1:7400"])})
    httpx.AsyncClient(mounts={"http://shop": stead.client.AsyncHTTPXTransport(["10.0.0.1:7400"])})

requests and httpx are imported only when their transports are used.
"""
from __future__ import annotations

from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from .httpxtransport import AsyncHTTPXTransport, HTTPXTransport
    from .requestsadapter import RequestsAdapter

__all__ = ["AsyncHTTPXTransport", "HTTPXTransport", "RequestsAdapter"]


def __getattr__(name: str) -> Any:
    if name == "RequestsAdapter":
        from .requestsadapter import RequestsAdapter
        return RequestsAdapter
    if name in __all__:
        from . import httpxtransport
        return getattr(httpxtransport, name)
    raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
