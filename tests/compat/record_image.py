"""What record_sidecars.py adds to a cluster of kind "image": two container images that share their first layer."""

import hashlib
import io
import json
import pathlib
import subprocess
import tarfile
from typing import Any

from record import CONTROL, Cluster, get, send

SOURCE = pathlib.Path(__file__).resolve().parent / "testdata" / "imageprogram.c"
COMPILE = ["cc", "-Os", "-static", "-nostdlib", "-ffreestanding", "-fno-stack-protector", "-fno-ident", "-mgeneral-regs-only", "-s"]
SETTINGS = {"Entrypoint": ["notes"], "Env": ["PATH=/bin"], "ExposedPorts": {"80/tcp": {}}, "Volumes": {"/data": {}}}


def tar(files: dict[str, bytes]) -> bytes:
    """Returns an archive of files that anybody may run."""
    packed = io.BytesIO()
    with tarfile.open(fileobj=packed, mode="w") as archive:
        for name, content in files.items():
            member = tarfile.TarInfo(name)
            member.size, member.mode = len(content), 0o755
            archive.addfile(member, io.BytesIO(content))
    return packed.getvalue()


def deploy(cluster: Cluster, tag: str, layers: list[bytes], *flags: str) -> None:
    """Deploys an image from an archive as docker save writes it."""
    digests = [hashlib.sha256(layer).hexdigest() for layer in layers]
    rootfs = {"type": "layers", "diff_ids": [f"sha256:{digest}" for digest in digests]}
    config = json.dumps({"os": "linux", "architecture": "amd64", "config": SETTINGS, "rootfs": rootfs}).encode()
    config_name = hashlib.sha256(config).hexdigest() + ".json"
    named = {f"{digest}/layer.tar": layer for digest, layer in zip(digests, layers)}
    manifest = [{"Config": config_name, "RepoTags": [f"notes:{tag}"], "Layers": list(named)}]
    (cluster.root / "notes.tar").write_bytes(tar(named | {config_name: config, "manifest.json": json.dumps(manifest).encode()}))
    cluster.run("deploy", "notes", "--image", "notes.tar", *flags)


def write(cluster: Cluster) -> None:
    """Deploys both images for all keys. The second removes a file of the first, and overrides a setting. "early" has run both."""
    subprocess.run([*COMPILE, "-o", "notes", str(SOURCE)], cwd=cluster.root, check=True)
    program = (cluster.root / "notes").read_bytes()
    base = tar({"bin/notes": program, "draft": b"a draft\n", "data/lines": b"from the image\n"})
    deploy(cluster, "1", [base, tar({"version": b"first\n"})])
    cluster.run("programs", "default", "notes")
    send("POST", "/early/add", "with the first")
    deploy(cluster, "2", [base, tar({"version": b"second\n", ".wh.draft": b""})], "--stop-signal", "SIGINT", "--wait")
    send("POST", "/early/add", "with the second")
    send("POST", "/closed-1/note", "outside of the volume")


def seen() -> dict[str, Any]:
    """Returns what clients see of the images."""
    return {"programs": get(CONTROL, "/v1/programs")["programs"]}
