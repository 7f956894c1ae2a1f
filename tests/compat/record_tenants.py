"""Two more keys of a cluster of kind "deployed": "reused" has two lives, usage and a log, and "damaged" has a kept file."""

import datetime
import json
from typing import Any

from record import CONTROL, Cluster, get, send, wait_for

LOG_PATH = "/v1/keys/logs?key=reused"


def record(cluster: Cluster) -> dict[str, Any]:
    """Makes the keys, and returns what clients see of them. Nothing may wake "reused" afterwards, which would add to its usage and log."""
    first_day = now().date()
    former = begin_life(cluster, "of the former owner")
    cluster.run("domains", "add", "former.example.com", "reused")
    cluster.run("keys", "limit", "reused", "--rate", "77/s")
    moment = now()
    cluster.run("keys", "delete", "reused", "--yes")
    present = begin_life(cluster, "of the present owner")
    cluster.run("keys", "restart", "reused")  # a key stores its usage and log when its program stops
    wait_for("the program to stop", lambda: bool(get(CONTROL, LOG_PATH)["lines"][-1]["event"] == "stopped"))
    kept = damage(cluster)
    return {
        "lives": {"former": former, "present": present, "moment": moment.isoformat()},
        "usage": get(CONTROL, f"/v1/keys/usage?key=reused&from={first_day}"),
        "log": get(CONTROL, LOG_PATH)["lines"],
        "kept": kept,
    }


def now() -> datetime.datetime:
    """Returns the time in UTC."""
    return datetime.datetime.now(datetime.timezone.utc)


def begin_life(cluster: Cluster, line: str) -> dict[str, str]:
    """Creates "reused" with a line. Returns the id of its life, and its lines."""
    cluster.run("keys", "create", "reused", "--program", "notes", "--release", "1")
    lines = send("POST", "/reused/add", line)
    return {"id": get(CONTROL, "/v1/keys/show?key=reused")["process"]["settings"]["life"], "lines": lines}


def damage(cluster: Cluster) -> dict[str, Any]:
    """Puts a deleted file of "damaged" back, so that its node keeps the one that it replaces. Returns the copies, and the key's lines."""
    def kept() -> Any:
        return json.loads(cluster.run("keys", "kept", "damaged", "-o", "json"))["files"]

    cluster.run("keys", "create", "damaged", "--program", "notes", "--release", "1")
    send("POST", "/damaged/add", "the deleted line")
    [file] = cluster.root.glob("s?/keys/*/damaged/data/lines")
    file.unlink()
    before = send("POST", "/damaged/add", "the replaced line")
    cluster.run("keys", "put-back", "damaged", "--deleted", "--replace", "--yes")
    wait_for("a kept file", lambda: len(kept()) > 0)
    return {"before": before, "after": send("GET", "/damaged/lines"), "files": kept()}
