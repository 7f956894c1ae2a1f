"""The tokens of a cluster of kind "deployed", and the key that one of them has signed up."""

import json
from typing import Any

from record import CONTROL, Cluster, get, request, send

KEY = "trial-1"
SIGN_UP = {"key": KEY, "program": "notes", "env": ["PLAN=trial"], "limits": {"rate": "900/s"}, "hosts": ["trial.example.com"]}


def record(cluster: Cluster) -> dict[str, Any]:
    """Creates a token that lasts for a century, and one that is revoked. Returns both, and what operators see of them."""
    def create(name: str, *flags: str) -> str:
        return cluster.run("tokens", "create", name, "--role", "tenants", *flags).strip()

    valid = create("sign-up", "--prefix", "trial-", "--variable", "PLAN", "--program", "notes", "--expires", "36500d")
    revoked = create("former")
    cluster.run("tokens", "revoke", "former")
    cluster.run("domains", "add", "api.example.net", "--api")

    headers = {"Authorization": f"Bearer {valid}", "Idempotency-Key": "order-1"}
    response, said = request(CONTROL, "POST", "/v1/keys/create", headers, json.dumps(SIGN_UP).encode())
    if response.status != 200:
        raise RuntimeError(f"the sign-up: {response.status} {said!r}")
    send("POST", f"/{KEY}/add", "after the sign-up")
    return {"valid": valid, "revoked": revoked, "listed": get(CONTROL, "/v1/tokens")}
