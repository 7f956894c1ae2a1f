#!/usr/bin/env python3
"""Runs two clusters of mode none with static nodes, and keeps their members' files, with what clients saw.

    record_static.py BINARY DIRECTORY

BINARY is the stead of a release. DIRECTORY gets an archive and a JSON file for each of CLUSTERS, which static_test.go reads.
"""

import http.server
import json
import pathlib
import sys
import tarfile
import tempfile
import threading
from collections.abc import Callable
from typing import Any

from record import CONTROL, PROXY, PROXY_ADMIN, RAFT, Cluster, get, request, wait_for, write_json

CHECK = {"http": "/healthz", "interval": "500ms", "failures": 20}  # so a node stays up if the test pauses for less than 10 s
# The test listens at these addresses, too.
NODES: dict[str, dict[str, Any]] = {
    "checked": {"address": "127.83.0.21:7500", "on_down": "reset", "check": CHECK},
    "unchecked": {"address": "127.83.0.22:7500", "on_down": "reset", "weight": 2, "zone": "b", "meta": {"rack": "r1"}},
    "drained": {"address": "127.83.0.23:7500", "on_down": "reset", "check": CHECK},
    "waiting": {"address": "127.83.0.24:7500", "on_down": "wait", "check": CHECK | {"http": "/up"}},
}
CACHES: dict[str, dict[str, Any]] = {
    "tcp": {"address": "127.83.0.31:7500", "check": {"tcp": True, "interval": "500ms", "failures": 20}},
    "headers": {"address": "127.83.0.32:7500", "check": CHECK | {"headers": {"Host": "cache.example.com"}, "timeout": "5s", "port": 7500}},
    "absent": {"address": "127.83.0.33:7500", "check": CHECK},
    "gone": {"address": "127.83.0.34:7500", "check": CHECK, "meta": {"stead.source": "servers.txt"}},
}
CHANGES_MAX = 1000  # the cluster moves older changes to its ledger

ROOMS = [f"room-{i}" for i in range(8)]
# The first requests name plain keys. The others show how the rule reads a query, and where it finds no key.
TARGETS = [*[f"/?room={room}" for room in ROOMS], "/chat?user=ann&room=lobby", "/?room=a+b", "/?room=a%20b", "/?room=gr%C3%BC%C3%9F",
           "/?room=a,b", "/?room=a&room=b", "/?room=a;b", "/?Room=a", "/?room=", "/"]

failing: set[str] = set()  # the ids of the nodes whose checks fail


def serve(node: str, address: str) -> None:
    """Starts the server of a node. It responds with its id and the key."""
    class Handler(http.server.BaseHTTPRequestHandler):
        """Handles checks and the requests of the proxy."""

        def do_GET(self) -> None:
            """Responds."""
            self.send_response(500 if node in failing else 200)
            self.end_headers()
            self.wfile.write(f"{node} {self.headers['Stead-Key']}".encode())

        def log_message(self, format: str, *args: Any) -> None:
            """Logs nothing."""

    host, port = address.split(":")
    server = http.server.ThreadingHTTPServer((host, int(port)), Handler)
    threading.Thread(target=server.serve_forever, daemon=True).start()


def post(path: str, document: dict[str, Any]) -> None:
    """Sends a request that must succeed to the control plane."""
    response, said = request(CONTROL, "POST", path, {}, json.dumps(document).encode())
    if response.status >= 300:
        raise RuntimeError(f"POST {path}: {response.status} {said!r}")


def await_node(node: str, status: str, has_slots: bool) -> None:
    """Waits until a node has a status, and slots or none, and no change is left to do."""
    def reached() -> bool:
        shown = get(CONTROL, f"/v1/nodes/{node}")
        is_settled = all(change["status"] == "done" for change in get(CONTROL, "/v1/ring/changes?no_data=true")["changes"])
        return is_settled and shown["status"] == status and bool(shown["slots"]) == has_slots

    wait_for(f"{node} to be {status}", reached)


def fail_and_return(node: str) -> None:
    """Has the checks of a node fail until it is down, and then pass until it has its share again."""
    failing.add(node)
    await_node(node, "down", has_slots=NODES[node]["on_down"] == "wait")
    failing.remove(node)
    await_node(node, "up", has_slots=True)


def route(target: str) -> dict[str, Any]:
    """Returns the status of a request through the proxy, and the response of the node that has got it."""
    response, said = request(PROXY, "GET", target, {})
    return {"status": response.status, "body": said.decode() if response.status == 200 else ""}


def start(cluster: Cluster, nodes: dict[str, dict[str, Any]], *settings: str) -> None:
    """Starts the member and the nodes, and waits until each node has slots."""
    cluster.start("c1", "control", "--name", "c1", "--listen", CONTROL, "--raft-listen", RAFT, "--slots", "256", "--plan-delay", "500ms",
                  "--raft-snapshot-interval", "500ms", "--raft-trailing-logs", "50", *settings)
    wait_for("the cluster", lambda: bool(get(CONTROL, "/v1/cluster")["cluster"]))
    for node, registration in nodes.items():
        serve(node, registration["address"])
        post("/v1/nodes", registration | {"id": node, "lease": "none"})
    for node in nodes:
        await_node(node, "up", has_slots=True)


def record_rooms(cluster: Cluster) -> dict[str, Any]:
    """Has nodes join, fail, return and be drained, and pins a key."""
    start(cluster, NODES, "--state", "none", "--keys", "query:room", "--raft-snapshot-threshold", "500")
    # The first failure ends in the ledger and in the member's snapshot. The rest is in the list of changes and in the member's log.
    fail_and_return("checked")
    for _ in range(CHANGES_MAX + 1):
        post("/v1/ring/changes", {"cause": "import"})
    fail_and_return("waiting")
    fail_and_return("checked")
    cluster.run("nodes", "drain", "drained")
    await_node("drained", "up", has_slots=False)
    cluster.run("keys", "pin", *ROOMS[:3], "--node", "checked")
    await_node("checked", "up", has_slots=True)
    return finish(cluster)


def record_caches(cluster: Cluster) -> dict[str, Any]:
    """Has one cache leave its source, and another stay down, so that its slots are lent."""
    start(cluster, CACHES, "--cache", "--raft-snapshot-threshold", "5")
    post("/v1/nodes/gone/drain?reason=gone", {})
    await_node("gone", "up", has_slots=False)
    home = get(CONTROL, "/v1/ring")
    failing.add("absent")
    await_node("absent", "down", has_slots=False)
    return finish(cluster) | {"home": home}


def finish(cluster: Cluster) -> dict[str, Any]:
    """Stops the cluster, and returns what clients saw last."""
    cluster.start("p1", "proxy", "--id", "p1", "--listen", PROXY, "--admin-listen", PROXY_ADMIN, "--control", CONTROL)
    wait_for("the proxy", lambda: bool(get(PROXY_ADMIN, "/v1/ring")["version"]))
    cluster.run("snapshot", "save", str(cluster.root / "snapshot"))
    changes = get(CONTROL, "/v1/ring/changes?no_data=true")["changes"]
    failure = min(change["id"] for change in changes if change["kind"] == "expire")
    seen = {
        "cluster": get(CONTROL, "/v1/cluster"),
        "nodes": get(CONTROL, "/v1/nodes")["nodes"],
        "ring": get(CONTROL, "/v1/ring"),
        "changes": changes,
        "moves": {room: get(CONTROL, f"/v1/ring/moves?key={room}")["moves"] for room in ROOMS},
        "past": {path: get(CONTROL, path) for path in (f"/v1/ring/primaries?at=c{failure}", f"/v1/ring/diff?from=c{failure}")},
        "routes": {target: route(target) for target in TARGETS},
    }
    cluster.stop("p1")
    cluster.stop("c1")
    return seen


CLUSTERS: dict[str, Callable[[Cluster], dict[str, Any]]] = {"static": record_rooms, "static-caches": record_caches}


def main(binary: str, directory: pathlib.Path) -> None:
    """Records each cluster."""
    directory.mkdir(parents=True, exist_ok=True)
    for name, record in CLUSTERS.items():
        with tempfile.TemporaryDirectory() as root:
            cluster = Cluster(binary, pathlib.Path(root))
            try:
                seen = record(cluster)
            finally:
                for process in list(cluster.running):
                    cluster.kill(process)
            with tarfile.open(directory / f"{name}.tar.gz", "w:gz") as archive:
                for stored in ("c1", "snapshot"):
                    archive.add(cluster.root / stored, stored)
            write_json(directory / f"{name}.json", seen)


if __name__ == "__main__":
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    main(sys.argv[1], pathlib.Path(sys.argv[2]))
