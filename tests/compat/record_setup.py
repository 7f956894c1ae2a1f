#!/usr/bin/env python3
"""Keeps what stead setup writes.

    record_setup.py BINARY DIRECTORY

BINARY is the stead of a release. DIRECTORY/setup.tar.gz gets a directory for each of CLUSTERS. That has stead.toml and stead-secrets from
`stead setup init`, and the files and the output of `stead setup files machines`. The commands contact no machine.
"""

import os
import pathlib
import shlex
import subprocess
import sys
import tarfile
import tempfile

CLUSTERS = {  # the arguments of init
    "kv": "--machines root@10.0.0.1",
    "per-key": """--machines root@10.0.0.1,root@10.0.0.2,ann@web3:2222=10.0.0.3,root@192.0.2.4 --keys host:{key}.example.com --slots 512
        --acme-email ops@example.com --archive s3://bucket/prod --region eu-west-1 --per-key --allow-deploy --idle 5m
        --env TOKEN --env 'GREETING=grüß "dich" $HOME 100%' -- pocketbase serve --http 127.0.0.1:{port} --dir {data}""",
    "image": """--machines root@10.0.0.1 --keys host:{key}.example.com --image 127.0.0.1:5000/notes:1.4 --port 8080 --volume /srv/notes
        --user www-data --allow-net 10.1.0.0/16 -- serve --name {key}""",
}
VARIABLES = {"TOKEN": "it's made up", "AWS_ACCESS_KEY_ID": "example-id", "AWS_SECRET_ACCESS_KEY": "example-secret"}


def main(binary: pathlib.Path, directory: pathlib.Path) -> None:
    """Writes setup.tar.gz."""
    environment = VARIABLES | {"PATH": os.environ["PATH"]}
    directory.mkdir(parents=True, exist_ok=True)
    with tarfile.open(directory / "setup.tar.gz", "w:gz") as archive:
        for name, arguments in CLUSTERS.items():
            with tempfile.TemporaryDirectory() as root:
                subprocess.run([str(binary), "setup", "init", *shlex.split(arguments)], cwd=root, env=environment, check=True)
                with open(f"{root}/output", "wb") as output:
                    subprocess.run([str(binary), "setup", "files", "machines"], cwd=root, env=environment, check=True, stdout=output)
                archive.add(root, name)


if __name__ == "__main__":
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    main(pathlib.Path(sys.argv[1]).resolve(), pathlib.Path(sys.argv[2]))
