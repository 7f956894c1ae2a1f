"""Keeps a service registered as a node of the ring: python3 beat.py http://127.0.0.1:7400 web1 127.0.0.1:8000"""
import json, random, sys, time, uuid
from typing import Any
from urllib.error import HTTPError
from urllib.request import Request, urlopen

if len(sys.argv) != 4:
    sys.exit(__doc__)
urls, node, address = sys.argv[1:]
members = urls.split(",")
registration = {"id": node, "address": address, "nonce": str(uuid.uuid4())}  # with a nonce, a repetition costs nothing
session: str | None = None
pause_max = 0.25  # seconds


def post(path: str, body: dict[str, Any]) -> dict[str, Any]:
    """Sends a request to the first member."""
    request = Request(members[0] + path, json.dumps(body).encode(), {"Content-Type": "application/json"})
    with urlopen(request, timeout=1) as response:
        return json.load(response)


while True:
    try:
        session = session or post("/v1/nodes", registration)["session"]
        post(f"/v1/nodes/{node}/beat", {"session": session})
    except OSError as error:
        refused = isinstance(error, HTTPError)
        print(error, error.read().decode() if refused else "", file=sys.stderr)
        if refused and error.code in (404, 409):
            session = None  # unknown or superseded: register again
        else:
            members.append(members.pop(0))  # no response from this member: try the next one
    # Nodes that have failed together must not try again together.
    pause_max = 0.25 if session else min(2 * pause_max, 4)
    time.sleep(0.25 if session else random.uniform(0, pause_max))
