#!/usr/bin/env python3
"""Runs small clusters of sidecars and keeps their files, with what clients saw.

    record_sidecars.py BINARY DIRECTORY

BINARY is the stead of a release. DIRECTORY/sidecars gets an archive and a JSON file for each of CLUSTERS.
"""

import json
import os
import pathlib
import socket
import sys
import tarfile
import tempfile
import urllib.parse
from typing import Any

import record_deployed
import record_image
import record_tenants
import record_tokens
from record import CONTROL, NODES, PATTERN, PROXY, PROXY_ADMIN, RAFT, Cluster, get, send, wait_for

SERVICE = pathlib.Path(__file__).resolve().parent / "testdata" / "service.py"
SIDECARS = {"s1": NODES["n1"], "s2": NODES["n2"]}
# The kinds of state, and how the processes end. "files" has databases too, "deployed" is "per-key" with releases, and "image" with images.
CLUSTERS = [("sqlite", "stopped"), ("memory", "stopped"), ("per-key", "stopped"), ("image", "stopped"),
            *[(kind, end) for kind in ("files", "deployed") for end in ("stopped", "killed")]]
PER_KEY = {"per-key": ["--per-key"], "deployed": ["--per-key", "--allow-deploy"], "image": ["--per-key", "--allow-deploy", "--sandbox"]}
KEYS = [urllib.parse.quote(key) for key in (*[f"{habit}-{i}" for habit in ("open", "closed") for i in range(2)], "grüß dich", "k" * 200)]
LARGE_REPEATS = (264 << 10) // len(PATTERN)  # a sidecar makes a blob of 256 KiB or more
ALARMS: dict[str, tuple[str, dict[str, Any]]] = {  # by name: the key, and the alarm without its path
    "waiting": ("open-0", {"in": 9 * 365 * 86400, "body": "in nine years", "headers": {"Content-Type": "text/plain"}}),
    "paused": ("closed-0", {"body": "from the paused alarm"}),
    "repeating": ("open-0", {"in": 9 * 365 * 86400, "every": 86400}),
    "dead": ("closed-1", {"attempts": 1}),
}


def start_sidecar(cluster: Cluster, name: str, kind: str) -> None:
    """Starts a sidecar with its service. Its ttl is long, so that nothing changes until the test starts it again."""
    with socket.create_server(("127.0.0.1", 0)) as free:
        port = free.getsockname()[1]
    directory = cluster.root / f"{name}-service"
    directory.mkdir()
    sqlite = ["--sqlite", f"{directory}/{{key}}.db"]
    state = {"sqlite": sqlite, "files": [*sqlite, "--files", f"{directory}/uploads/{{key}}/"], "memory": ["--memory-state"]}
    service = ["--", sys.executable, str(SERVICE)]
    if kind == "image":
        flags = [*PER_KEY[kind], "--create-on-request"]
    elif kind in PER_KEY:
        flags = [*PER_KEY[kind], "--create-on-request", *service, "{port}", "{data}", "per-key"]
    else:
        flags = [*state[kind], "--upstream", f"127.0.0.1:{port}", *service, str(port), str(directory), kind]
    cluster.start(name, "sidecar", "--id", name, "--listen", SIDECARS[name], "--control", CONTROL, "--ttl", "10m", "--health", "",
                  "--archive-key-file", "archive.key", *flags)


def write(cluster: Cluster) -> None:
    """Writes lines, one of them longer than a page, schedules the alarms, limits a key and runs a job."""
    for number in range(3):
        for key in KEYS:
            send("POST", f"/{key}/add", f"line {number} of {key[:20]}")
    send("POST", "/open-1/add", "long " * 1000)
    cluster.run("alarms", "pause", ALARMS["paused"][0])
    for name, (key, alarm) in ALARMS.items():
        send("PUT", f"/.stead/alarms/{name}?key={key}", json.dumps(alarm | {"path": f"/{key}/{'fail' if name == 'dead' else 'add'}"}))
    wait_for("the alarm to fail", lambda: str(get(PROXY, f"/.stead/alarms/dead?key={ALARMS['dead'][0]}")["status"]) == "dead")
    cluster.run("keys", "limit", "open-1", "--rate", "1000/s", "--bytes", "1GiB")
    cluster.run("keys", "each", "GET", "/{key}/lines", "--prefix", "open")


def record(cluster: Cluster, kind: str, end: str) -> dict[str, Any]:
    """Has a cluster store things, ends it, and returns what clients saw last."""
    snapshots = ["--raft-snapshot-interval", "100ms", "--raft-snapshot-threshold", "1"] if end == "stopped" else []
    deploys = kind == "deployed"
    if deploys:
        record_deployed.write_seal_key(cluster)
    cluster.start("c1", "control", "--name", "c1", "--listen", CONTROL, "--raft-listen", RAFT, "--slots", "256", "--replicas", "2",
                  "--keys", "path:/{key}/", "--plan-delay", "500ms", *snapshots, *(record_deployed.SEAL_FLAGS if deploys else []))
    for name in SIDECARS:
        start_sidecar(cluster, name, kind)
    cluster.start("p1", "proxy", "--id", "p1", "--listen", PROXY, "--admin-listen", PROXY_ADMIN, "--control", CONTROL,
                  "--refuse-alarms=false", *(record_deployed.HTTPS_FLAGS if deploys else []))
    wait_for("the slots to settle", cluster.settled)
    cluster.enable_archive()
    keys, paths = KEYS, ["/v1/keys/limits", "/v1/jobs/1", "/v1/archive/history?key=open-1"]
    if kind == "image":
        record_image.write(cluster)
        keys = [*keys, "early"]
    write(cluster)
    seen: dict[str, Any] = {"kind": kind, "end": end}
    if kind in ("files", "per-key"):
        seen["marks"] = {key: send("POST", f"/{key}/mark", f"the mark of {key}") for key in ("open-1", "closed-1")}
    if deploys:
        record_deployed.write(cluster)
        seen["tenants"] = record_tenants.record(cluster)
        seen["tokens"] = record_tokens.record(cluster)
        keys, paths = [*keys, *record_deployed.KEYS, record_tokens.KEY], [*paths, "/v1/jobs/2", "/v1/keys/erased"]
    if kind not in ("memory", "image"):  # state in memory is too small for a blob once it is compressed, and images add no kind of blob
        send("POST", "/large/add", PATTERN * LARGE_REPEATS)
        seen["large"] = {"text": PATTERN, "repeats": LARGE_REPEATS}
    if deploys and end == "killed":  # only once, because it takes most of a megabyte
        seen["noise"] = record_deployed.write_noise(cluster)
    cluster.run("archive", "drill", "--all")
    cluster.run("backup", "--out", str(cluster.root / "backup"))
    seen |= {
        "lines": {key: send("GET", f"/{key}/lines") for key in keys},
        "alarms": {name: {"key": key, "shown": get(PROXY, f"/.stead/alarms/{name}?key={key}")} for name, (key, _) in ALARMS.items()},
        "control": {path: get(CONTROL, path) for path in paths},
    }
    if deploys:
        seen["deployed"] = record_deployed.seen(cluster)
    if kind == "image":
        seen["image"] = record_image.seen()
    if kind in PER_KEY:
        seen["lives"] = {key: get(CONTROL, f"/v1/keys/show?key={key}")["process"]["settings"]["life"] for key in keys}
    for name in ("p1", *SIDECARS, "c1"):
        (cluster.stop if end == "stopped" else cluster.kill)(name)
    return seen


def pack(root: pathlib.Path, path: pathlib.Path) -> None:
    """Writes the archive. It has the times of files in nanoseconds, because a sidecar may compare them, and their attributes."""
    def exact(member: tarfile.TarInfo) -> tarfile.TarInfo:
        member.pax_headers = {"mtime": "%d.%09d" % divmod((root / member.name).lstat().st_mtime_ns, 10**9)}
        if member.isfile():
            names = [name for name in os.listxattr(root / member.name) if name.startswith("user.")]
            member.pax_headers |= {f"SCHILY.xattr.{name}": os.getxattr(root / member.name, name).decode() for name in names}
        return member

    with tarfile.open(path, "w:gz", format=tarfile.PAX_FORMAT) as archive:
        for name in ("c1", "s1", "s1-service", "s2", "s2-service", "backup", "archive", "archive.key"):
            archive.add(root / name, name, filter=exact)
        if (root / "seal.key").exists():
            for name in ("seal.key", "p1"):
                archive.add(root / name, name, filter=exact)


def main(binary: str, directory: pathlib.Path) -> None:
    """Records each cluster."""
    directory.mkdir(parents=True, exist_ok=True)
    for kind, end in CLUSTERS:
        with tempfile.TemporaryDirectory() as root:
            cluster = Cluster(binary, pathlib.Path(root))
            try:
                seen = record(cluster, kind, end)
            finally:
                for name in list(cluster.running):
                    cluster.kill(name)
            pack(cluster.root, directory / f"{kind}-{end}.tar.gz")
            (directory / f"{kind}-{end}.json").write_text(json.dumps(seen, indent=1) + "\n")


if __name__ == "__main__":
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    main(sys.argv[1], pathlib.Path(sys.argv[2]) / "sidecars")
