"""Sends the requests that it reads from stdin with stead.client, and prints the responses: one JSON object a line.

    python.py requests|httpx|httpx-async --members HOST:PORT,... [--proxies URL,...] [--data-dir DIR] [--ca FILE --cert FILE --key FILE]
"""
from __future__ import annotations

import argparse
import asyncio
import base64
import importlib.util
import json
import sys
import threading
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any, AsyncIterator, Callable, Iterator

sys.path.insert(0, str(Path(__file__).parents[4] / "api/python"))
import stead.client  # noqa: E402

CONCURRENT_MAX = 64
NOT_INSTALLED = 3  # exit status
_printing = threading.Lock()


def report(result: dict[str, Any]) -> None:
    with _printing:
        print(json.dumps(result), flush=True)


def result_of(order: dict[str, Any], response: Any) -> dict[str, Any]:
    """Works for the responses of requests and httpx."""
    return {"id": order["id"], "status": response.status_code, "headers": {name.lower(): value for name, value in response.headers.items()},
            "body": base64.b64encode(response.content).decode()}


def arguments(order: dict[str, Any]) -> dict[str, Any]:
    return {"method": order["method"], "url": order["url"], "headers": order.get("headers"), "timeout": order.get("timeout", 20)}


def body(order: dict[str, Any]) -> Any:
    if order.get("stream"):
        return parts(order)
    return base64.b64decode(order["body"]) if order.get("body") else None


def parts(order: dict[str, Any]) -> Iterator[bytes]:
    """Returns the body as a stream whose length is not known."""
    yield base64.b64decode(order.get("body", ""))


async def aparts(order: dict[str, Any]) -> AsyncIterator[bytes]:
    for part in parts(order):
        yield part


def run_threads(send: Callable[[dict[str, Any]], Any]) -> None:
    def handle(order: dict[str, Any]) -> None:
        try:
            report(result_of(order, send(order)))
        except Exception as error:
            report({"id": order["id"], "error": repr(error)})

    report({"ready": True})
    with ThreadPoolExecutor(CONCURRENT_MAX) as pool:
        for line in sys.stdin:
            pool.submit(handle, json.loads(line))


def run_requests(members: list[str], options: dict[str, Any]) -> None:
    import requests
    with requests.Session() as session:
        session.mount("http://", stead.client.RequestsAdapter(members, **options))
        run_threads(lambda order: session.request(**arguments(order), data=body(order), allow_redirects=False))


def run_httpx(members: list[str], options: dict[str, Any]) -> None:
    import httpx
    with httpx.Client(transport=stead.client.HTTPXTransport(members, **options)) as client:
        run_threads(lambda order: client.request(**arguments(order), content=body(order)))


async def run_httpx_async(members: list[str], options: dict[str, Any]) -> None:
    import httpx
    free = asyncio.Semaphore(CONCURRENT_MAX)

    async def handle(client: httpx.AsyncClient, order: dict[str, Any]) -> None:
        try:
            content = aparts(order) if order.get("stream") else body(order)
            report(result_of(order, await client.request(**arguments(order), content=content)))
        except Exception as error:
            report({"id": order["id"], "error": repr(error)})
        finally:
            free.release()

    async with httpx.AsyncClient(transport=stead.client.AsyncHTTPXTransport(members, **options)) as client:
        report({"ready": True})
        running = set()
        while True:
            line = await asyncio.to_thread(sys.stdin.readline)
            if not line:
                break
            await free.acquire()
            task = asyncio.create_task(handle(client, json.loads(line)))
            running.add(task)
            task.add_done_callback(running.discard)
        await asyncio.gather(*running)


def main() -> None:
    parser = argparse.ArgumentParser()
    parser.add_argument("library", choices=["requests", "httpx", "httpx-async"])
    parser.add_argument("--members", required=True)
    for name in ("--proxies", "--data-dir", "--ca", "--cert", "--key"):
        parser.add_argument(name)
    options = vars(parser.parse_args())
    library, members = options.pop("library"), options.pop("members").split(",")
    options["proxies"] = options["proxies"].split(",") if options["proxies"] else []
    if not importlib.util.find_spec(library.partition("-")[0]):
        print(f"{library} is not installed for {sys.executable}", file=sys.stderr)
        sys.exit(NOT_INSTALLED)
    if library == "httpx-async":
        asyncio.run(run_httpx_async(members, options))
    else:
        {"requests": run_requests, "httpx": run_httpx}[library](members, options)


if __name__ == "__main__":
    main()
