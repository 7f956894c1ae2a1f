"""The service of TestLibraries in Flask. Without a sidecar, the state is in a dict."""
import inspect
import os
import time
from collections import defaultdict
from typing import Any

import requests
from flask import Flask, request

import stead
import stead.client

HAS_STEAD = "STEAD_SIDECAR" in os.environ
HAS_READ_AND_CHECK = "check" in inspect.signature(stead.Records).parameters


def check(value: Any, amount: int) -> None:
    if value["count"] + amount < 0:
        raise OverflowError("refused")


def apply(value: Any, amount: int) -> None:
    check(value, amount)  # for a release that takes no check
    value["count"] += amount


class LocalState:
    value: Any = None

    def add(self, amount: int) -> None:
        apply(self.value, amount)


flask = Flask(__name__)
states: dict[str, LocalState] = defaultdict(LocalState)
due: dict[str, float] = {}
web = requests.Session()
web.trust_env = False
if "MEMBERS" in os.environ:
    web.mount("http://service/", stead.client.RequestsAdapter([os.environ["MEMBERS"]]))


def state_of(key: str) -> Any:
    return request.environ["stead.state"] if HAS_STEAD else states[key]


def summary(value: Any) -> str:
    return f"{value['count']} {len(value['items'])}"


@flask.post("/keys/<key>/fill")
def fill(key: str) -> str:
    items = [{"from": "ann", "text": f"hello, this is message {i}"} for i in range(int(request.args["items"]))]
    state_of(key).value = {"count": 0, "items": items}
    return summary(state_of(key).value)


@flask.get("/keys/<key>/read")
def read(key: str) -> str:
    return summary(state_of(key).read() if HAS_STEAD and HAS_READ_AND_CHECK else state_of(key).value)


@flask.post("/keys/<key>/write")
def write(key: str) -> str:
    value = state_of(key).value
    value["count"] += 1
    return summary(value)


@flask.post("/keys/<key>/record")
def record(key: str) -> str:
    state_of(key).add(1)
    return summary(state_of(key).value)


@flask.post("/keys/<key>/refusal")
def refusal(key: str) -> tuple[str, int]:
    try:
        state_of(key).add(-1)
    except OverflowError:
        return "", 409
    return "", 200


@flask.post("/keys/<key>/alarm")
def alarm(key: str) -> str:
    if HAS_STEAD:
        stead.schedule(request, "expire", f"/keys/{key}/write", after=900)
    else:
        due[key] = time.time() + 900
    return ""


@flask.post("/call")
def call() -> str:
    """Gets a URL several times, and responds with the last body."""
    return [web.get(request.args["url"], timeout=30).text for _ in range(int(request.args["times"]))][-1]


with_state = stead.WSGI(flask)
with_records = stead.WSGI(flask, stead.Records(apply, check=check) if HAS_READ_AND_CHECK else stead.Records(apply))


def app(environ: dict[str, Any], start_response: Any) -> Any:
    """A key whose name begins with "record" has records."""
    if not HAS_STEAD:
        return flask(environ, start_response)
    return (with_records if environ["PATH_INFO"].startswith("/keys/record") else with_state)(environ, start_response)
