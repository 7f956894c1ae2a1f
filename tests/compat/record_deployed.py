"""What record_sidecars.py adds to a cluster of kind "deployed": releases, settings of keys, hosts, an erasure and a rotated archive key."""

import hashlib
import json
import pathlib
import secrets
import shutil
import subprocess
from typing import Any

from record import CONTROL, PROXY, Cluster, get, request, send

PROGRAM = pathlib.Path(__file__).resolve().parent / "testdata" / "program.py"
SEAL_FLAGS = ["--seal-key", "seal.key"]
HTTPS_FLAGS = [*SEAL_FLAGS, "--https-listen", "127.83.0.2:8443"]
KEYS: dict[str, list[str]] = {  # with their settings
    "fixed": ["--release", "1"],
    "pro": ["--env", "PLAN=pro", "--env", "GREETING=grüß dich"],
    "awake": ["--always-awake"],
    **{f"tenant-{i}": [] for i in range(3)},
}


def write_seal_key(cluster: Cluster) -> None:
    """Writes the file that SEAL_FLAGS names."""
    (cluster.root / "seal.key").touch(0o600)
    (cluster.root / "seal.key").write_text(secrets.token_hex(32) + "\n")


def deploy(cluster: Cluster, version: str, *arguments: str) -> None:
    """Deploys the program, with a link to a file in a subdirectory."""
    code = cluster.root / f"code-{version}"
    (code / "static").mkdir(parents=True)
    (code / "static" / "version").write_text(version)
    (code / "version").symlink_to("static/version")
    shutil.copy(PROGRAM, code)
    cluster.run("deploy", "notes", "--dir", str(code), *arguments)


def add(line: str) -> None:
    """Adds a line to each key, which upgrades the key."""
    for key in KEYS:
        response, said = request(PROXY, "POST", f"/{key}/add", {}, line.encode())
        if response.status != 200:
            raise RuntimeError(f"{key}: {response.status} {said!r}")


def write(cluster: Cluster) -> None:
    """Deploys four releases: 2 is rolled back with its data, and 4 is a canary. Then it lists hosts, erases a key and rotates."""
    deploy(cluster, "first", "--env", "GREETING=hello", "--env", "SECRET={secret}", "--health", "/up",
           "--", "python3", "-S", "{release}/program.py", "{port}", "{data}")
    for key in (*KEYS, "erased"):
        cluster.run("keys", "create", key, "--program", "notes", *KEYS.get(key, []))
    add("with the first")
    deploy(cluster, "second")
    add("with the second")
    cluster.run("programs", "rollback", "notes", "--with-data", "--yes")
    deploy(cluster, "third", "--env", "GREETING=welcome")
    add("with the third")
    deploy(cluster, "fourth", "--canary", "50%")
    add("beside the canary")

    subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-days", "36500",
                    "-subj", "/CN=shop.example.com", "-addext", "subjectAltName=DNS:shop.example.com",
                    "-keyout", "host-key.pem", "-out", "host.pem"], cwd=cluster.root, check=True, capture_output=True)
    cluster.run("domains", "add", "shop.example.com", "pro", "--cert", "host.pem", "--cert-key", "host-key.pem")
    cluster.run("domains", "add", "*.fixed.example.com", "fixed")

    cluster.run("keys", "delete", "erased", "--erase", "--yes")
    keygen = [str(cluster.binary), "archive", "keygen", "archive.key", "--add", "-o", "json"]
    cluster.run("archive", "rotate", json.loads(subprocess.check_output(keygen, cwd=cluster.root))["key_id"])


def write_noise(cluster: Cluster) -> str:
    """Writes a file that a sidecar cannot compress, so that its log and its store share a blob. Returns the digest of the key's lines."""
    cluster.run("keys", "create", "noise", "--program", "notes", "--release", "1")
    lines = send("POST", "/noise/add", secrets.token_hex(132 << 10))
    return hashlib.sha256(lines.encode()).hexdigest()


def seen(cluster: Cluster) -> dict[str, Any]:
    """Returns what clients see of all that."""
    settings = {key: get(CONTROL, f"/v1/keys/show?key={key}")["process"]["settings"] for key in KEYS}
    if {shown["release"] for shown in settings.values()} != {1, 3, 4}:
        raise RuntimeError("by chance, the canary has all keys or none: record again")
    return {
        "programs": get(CONTROL, "/v1/programs")["programs"],
        "settings": settings,
        "domains": get(CONTROL, "/v1/domains")["domains"],
        "certificate": (cluster.root / "host.pem").read_text(),
    }
