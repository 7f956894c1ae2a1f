#!/usr/bin/env python3
"""Runs a small cluster and keeps its files, with what clients saw.

    record.py BINARY DIRECTORY

BINARY is the stead of a release. DIRECTORY gets data.tar.gz and expected.json, which the test beside this script reads.
"""

import base64
import http.client
import http.server
import json
import pathlib
import string
import subprocess
import sys
import tarfile
import tempfile
import threading
import time
import urllib.parse
from collections.abc import Callable
from typing import Any

# The test listens at the nodes' and the webhook's addresses: no other program on its machine is likely to use them.
CONTROL, RAFT = "127.83.0.1:7400", "127.83.0.1:7401"
NODES = {"n1": "127.83.0.11:7500", "n2": "127.83.0.12:7500", "n3": "127.83.0.13:7500"}
PROXY, PROXY_ADMIN = "127.83.0.2:8080", "127.83.0.2:8081"
WEBHOOK = "127.83.0.3:7600"
WEBHOOK_KEY = b"0123456789abcdef"
# The cluster stores this URL. It is in the working directory of the nodes, wherever the test unpacks the files.
ARCHIVE = "file:///proc/self/cwd/archive"

TIMEOUT = 30.0  # seconds

# Large contents repeat this text, so that the recorded files compress well. Its length is odd, so that neighbouring pages differ.
PATTERN = string.ascii_letters + string.digits + " .,"
BLOB_REPEATS = (2 << 20) // len(PATTERN) + 1  # the key-value store makes a blob of 2 MiB or more

NO_HEADERS: dict[str, str] = {}
Write = tuple[str, str, dict[str, str], bytes]  # method, name below /kv/, headers, body

WRITES: list[Write] = [
    ("PUT", "greeting", {"Content-Type": "text/plain; charset=utf-8"}, "grüß dich".encode()),
    ("PUT", "empty", NO_HEADERS, b""),
    ("PUT", "%00%FF%2F%20", {"Content-Type": "application/octet-stream"}, bytes(range(256))),
    ("PUT", "k" * 200, {"Content-Type": "text/plain"}, b"a long key"),
    ("PUT", "long", NO_HEADERS, b"0123456789abcdef" * 1024),
    ("PUT", "very-long", NO_HEADERS, PATTERN.encode() * BLOB_REPEATS),
    ("PUT", "replaced", NO_HEADERS, b"first"),
    ("PUT", "replaced", {"Content-Type": "application/json"}, b'{"second": true}'),
    ("PUT", "deleted", NO_HEADERS, b"soon gone"),
    ("DELETE", "deleted", NO_HEADERS, b""),
    ("PUT", "once", {"Idempotency-Key": "create-once"}, b"once"),
    ("PUT", "once", {"Idempotency-Key": "replace-once"}, b"twice"),
    ("PUT", "deleted-once", {"Idempotency-Key": "create-deleted"}, b"here"),
    ("DELETE", "deleted-once", {"Idempotency-Key": "delete-once"}, b""),
    *[("PUT", f"key-{i}", NO_HEADERS, f"value {i}".encode()) for i in range(100)],
    ("PUT", "late", {"Idempotency-Key": "create-late"}, b"in the log only"),
    ("PUT", "key-7", {"Idempotency-Key": "replace-7"}, b"another value"),
]
# This write comes last, so that the logs still have its blob.
LAST_WRITE: Write = ("PUT", "very-long-and-late", NO_HEADERS, PATTERN.encode() * BLOB_REPEATS)
MOVED_KEYS = [f"key-{i}" for i in range(8)]  # the recording has their moves, which come from the ledger


class Cluster:
    """Processes of a stead binary, each with its own directory."""

    def __init__(self, binary: str, root: pathlib.Path) -> None:
        self.binary = pathlib.Path(binary).resolve()
        self.root = root
        self.running: dict[str, subprocess.Popen[bytes]] = {}
        subprocess.run([self.binary, "archive", "keygen", "archive.key"], cwd=root, check=True, capture_output=True)
        (root / "archive").mkdir()

    def start(self, name: str, command: str, *flags: str) -> None:
        """Starts a process."""
        args = [str(self.binary), command, "--data-dir", str(self.root / name), *flags]
        with open(self.root / f"{name}.log", "ab") as log:
            self.running[name] = subprocess.Popen(args, cwd=self.root, stdout=log, stderr=log)

    def start_control(self) -> None:
        """Starts the control plane. It saves snapshots early, so that its directory has one and a log that follows it."""
        self.start("c1", "control", "--name", "c1", "--listen", CONTROL, "--raft-listen", RAFT, "--slots", "256", "--service", "shop",
                   "--plan-delay", "500ms", "--webhook", f"http://{WEBHOOK}/events", "--webhook-key-file", str(self.root / "webhook.key"),
                   "--raft-snapshot-interval", "500ms", "--raft-snapshot-threshold", "100", "--raft-trailing-logs", "50")

    def start_node(self, name: str) -> None:
        """Starts a node of the key-value store. Its ttl is long, so that nothing changes until the test starts it again."""
        self.start(name, "node", "--id", name, "--listen", NODES[name], "--control", CONTROL, "--zone", f"zone-{name}",
                   "--ttl", "10m", "--stop-timeout", "2s", "--archive-key-file", "archive.key", "--log-bytes", str(4 << 30))

    def stop(self, name: str) -> None:
        """Stops a process as an operator does."""
        process = self.running.pop(name)
        process.terminate()
        process.wait(TIMEOUT)

    def kill(self, name: str) -> None:
        """Ends a process without a chance to tidy up."""
        process = self.running.pop(name)
        process.kill()
        process.wait(TIMEOUT)

    def run(self, *args: str) -> str:
        """Runs an operator's command and returns its output."""
        end = args.index("--") if "--" in args else len(args)
        command = [str(self.binary), *args[:end], "--control", CONTROL, "--actor", "ann", *args[end:]]
        return subprocess.run(command, cwd=self.root, check=True, stdout=subprocess.PIPE, text=True, timeout=TIMEOUT).stdout

    def enable_archive(self) -> None:
        """Turns on an archive that merges soon, and keeps its history for ten years."""
        self.run("archive", "enable", ARCHIVE, "--every", "20ms", "--keep", "3650d")

    def settled(self) -> bool:
        """Reports whether every change is done, every slot is where it should be, and the proxy knows it."""
        slots = get(CONTROL, "/v1/slots")["slots"]
        changes = get(CONTROL, "/v1/ring/changes")["changes"]
        proxies = get(CONTROL, "/v1/proxies")
        return (all(change["status"] == "done" for change in changes)
                and all(len(slot["isr"]) >= 2 and [member["node"] for member in slot["isr"]] == slot["want"] for slot in slots)
                and [proxy["version"] for proxy in proxies["proxies"]] == [proxies["version"]])


def request(address: str, method: str, path: str, headers: dict[str, str], body: bytes = b"") -> tuple[http.client.HTTPResponse, bytes]:
    """Sends a request and returns the response with its body."""
    connection = http.client.HTTPConnection(address, timeout=TIMEOUT)
    try:
        connection.request(method, path, body, headers)
        response = connection.getresponse()
        return response, response.read()
    finally:
        connection.close()


def get(address: str, path: str) -> Any:
    """Fetches a JSON document."""
    response, body = request(address, "GET", path, {})
    if response.status != 200:
        raise RuntimeError(f"GET {path}: {response.status} {body!r}")
    return json.loads(body)


def send(method: str, path: str, body: str = "") -> str:
    """Sends a request that must succeed through the proxy."""
    response, said = request(PROXY, method, path, {}, body.encode())
    if response.status not in (200, 201):
        raise RuntimeError(f"{method} {path}: {response.status} {said!r}")
    return said.decode()


def wait_for(what: str, reached: Callable[[], bool]) -> None:
    """Polls until a condition holds."""
    deadline = time.monotonic() + TIMEOUT
    while time.monotonic() < deadline:
        try:
            if reached():
                return
        except (OSError, RuntimeError, KeyError):
            pass
        time.sleep(0.1)
    raise TimeoutError(f"waited {TIMEOUT} s for {what}")


class Webhook(http.server.BaseHTTPRequestHandler):
    """Receives events, and keeps the last id."""

    last = ""

    def do_POST(self) -> None:
        """Receives an event."""
        Webhook.last = json.loads(self.rfile.read(int(self.headers["Content-Length"])))["id"]
        self.send_response(204)
        self.end_headers()

    def log_message(self, format: str, *args: Any) -> None:
        """Logs nothing."""


def write(writes: list[Write]) -> list[dict[str, Any]]:
    """Sends writes. Returns the responses to those with an idempotency key."""
    keyed = []
    for method, name, headers, body in writes:
        response, said = request(PROXY, method, f"/kv/{name}", headers, body)
        if response.status not in (201, 204):
            raise RuntimeError(f"{method} {name}: {response.status} {said!r}")
        if "Idempotency-Key" in headers:
            keyed.append({"method": method, "path": f"/kv/{name}", "idempotency_key": headers["Idempotency-Key"], "body": encoded(body),
                          "status": response.status, "etag": response.getheader("ETag", "")})
    return keyed


def read(names: set[str]) -> list[dict[str, Any]]:
    """Returns what is stored under names, and the node that a proxy finds it at."""
    entries = []
    for name in sorted(names):
        response, value = request(PROXY, "GET", f"/kv/{name}", {})
        entry = {"path": f"/kv/{name}", "status": response.status}
        if response.status == 200:
            entry |= {"type": response.getheader("Content-Type", ""), "etag": response.getheader("ETag", ""), "value": encoded(value)}
        if value == PATTERN.encode() * BLOB_REPEATS:
            entry |= {"value": encoded(PATTERN.encode()), "repeats": BLOB_REPEATS}
        key = urllib.parse.urlencode({"key": urllib.parse.unquote_to_bytes(name)})
        entries.append(entry | {"route": get(PROXY_ADMIN, f"/v1/route?{key}")})
    return entries


def encoded(value: bytes) -> str:
    """Writes bytes for JSON."""
    return base64.b64encode(value).decode()


def write_json(path: pathlib.Path, parts: dict[str, Any]) -> None:
    """Writes a JSON object with one line for each part."""
    lines = [f"{json.dumps(name)}: {json.dumps(part)}" for name, part in parts.items()]
    path.write_text("{\n" + ",\n".join(lines) + "\n}\n")


def record(cluster: Cluster) -> dict[str, Any]:
    """Has a cluster store things, stops it, and returns what clients saw last."""
    (cluster.root / "webhook.key").write_bytes(WEBHOOK_KEY)
    host, port = WEBHOOK.split(":")
    webhook = http.server.ThreadingHTTPServer((host, int(port)), Webhook)
    threading.Thread(target=webhook.serve_forever, daemon=True).start()

    cluster.start_control()
    cluster.start_node("n1")
    cluster.start_node("n2")
    cluster.start("p1", "proxy", "--id", "p1", "--listen", PROXY, "--admin-listen", PROXY_ADMIN, "--control", CONTROL)
    wait_for("the slots to settle", cluster.settled)
    cluster.enable_archive()
    # What a node wrote before it restarts is in tables of its store, the rest in the store's log.
    half = len(WRITES) // 2
    keyed = write(WRITES[:half])
    cluster.stop("n1")
    cluster.start_node("n1")
    wait_for("the slots to settle", cluster.settled)
    keyed += write(WRITES[half:])

    cluster.run("nodes", "weight", "n2", "2")
    cluster.start_node("n3")
    wait_for("n3 to register", lambda: len(get(CONTROL, "/v1/nodes")["nodes"]) == 3)
    wait_for("the slots to settle", cluster.settled)
    cluster.run("nodes", "drain", "n3")
    cluster.run("nodes", "remove", "n3")
    cluster.running.pop("n3").wait(TIMEOUT)  # it ends by itself
    wait_for("the slots to settle", cluster.settled)

    # The webhook misses the last changes. The control plane saves how far it got once a second.
    time.sleep(2)
    webhook.shutdown()
    webhook.server_close()
    cluster.run("cluster", "set", "on-last-copy=recreate")
    cluster.run("cluster", "set", "level=hold")
    cluster.run("nodes", "maintenance", "n1", "--for", "1h")
    cluster.run("nodes", "maintenance", "n1", "--end")
    wait_for("the slots to settle", cluster.settled)

    write([LAST_WRITE])
    cluster.run("snapshot", "save", str(cluster.root / "snapshot"))
    cluster.run("backup", "--out", str(cluster.root / "backup"))
    seen = {
        "cluster": get(CONTROL, "/v1/cluster"),
        "nodes": get(CONTROL, "/v1/nodes")["nodes"],
        "slots": get(CONTROL, "/v1/slots")["slots"],
        "changes": get(CONTROL, "/v1/ring/changes?limit=1000")["changes"],
        "versions": get(CONTROL, "/v1/ring/versions?limit=1000")["versions"],
        "moves": {key: get(CONTROL, f"/v1/ring/moves?key={key}")["moves"] for key in MOVED_KEYS},
        "webhook": {"url": f"http://{WEBHOOK}/events", "last": Webhook.last},
        "snapshot": json.loads(cluster.run("snapshot", "inspect", str(cluster.root / "snapshot"), "-o", "json")),
        "entries": read({name for _, name, _, _ in (*WRITES, LAST_WRITE)}),
        "keyed": keyed,
    }
    # The control plane ends first, so that it marks no node as down.
    for name in ("p1", "c1", "n1"):
        cluster.stop(name)
    cluster.kill("n2")
    return seen


def main(binary: str, directory: pathlib.Path) -> None:
    """Writes data.tar.gz and expected.json."""
    with tempfile.TemporaryDirectory() as root:
        cluster = Cluster(binary, pathlib.Path(root))
        try:
            seen = record(cluster)
        finally:
            for name in list(cluster.running):
                cluster.kill(name)
        directory.mkdir(parents=True, exist_ok=True)
        with tarfile.open(directory / "data.tar.gz", "w:gz") as archive:
            for name in ("c1", "n1", "n2", "p1", "snapshot", "backup", "webhook.key", "archive", "archive.key"):
                archive.add(cluster.root / name, name)
        write_json(directory / "expected.json", seen)


if __name__ == "__main__":
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    main(sys.argv[1], pathlib.Path(sys.argv[2]))
