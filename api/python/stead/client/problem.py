"""Problems that keep a request from its node, as a proxy reports them. docs/reference/errors.md lists all codes."""
from __future__ import annotations

import json

PROBLEMS = {  # status, whether it is safe to send the request again, and the meaning
    "no_key": (400, False, "the request has no sharding key"),
    "bad_key": (400, False, "the sharding key is repeated, malformed, or not 1 to 1024 bytes long"),
    "too_large": (413, False, "the body is larger than this endpoint takes"),
    "no_ring": (503, True, "the proxy or node has not received a ring yet"),
    "slot_unassigned": (503, True, "no node holds the slot of this key yet"),
    "slot_moving": (503, True, "the slot is moving to another node; nothing of the request was applied"),
    "owner_down": (503, True, "the node that has the key's state is down; the request was not sent"),
    "owner_timeout": (504, False, "the node did not respond in time; the request may have been applied"),
}


class Problem(Exception):
    """Why a request was not sent. The client gets it as a response."""

    def __init__(self, code: str, detail: str, next: str = "", by_proxy: bool = False) -> None:
        super().__init__(detail)
        self.code, self.detail, self.next = code, detail, next
        self.by_proxy = by_proxy  # a proxy may be able to send the request
        self.status, self.is_retryable, self.title = PROBLEMS[code]

    def headers(self) -> dict[str, str]:
        headers = {"Content-Type": "application/problem+json", "Content-Length": str(len(self.body()))}
        if self.is_retryable:
            headers["Retry-After"] = "1"
        return headers

    def body(self) -> bytes:
        """Returns the problem as JSON (RFC 9457)."""
        fields = {"type": f"urn:stead:problem:{self.code}", "title": self.title, "status": self.status, "code": self.code,
                  "detail": self.detail}
        if self.next:
            fields["next"] = self.next
        return json.dumps(fields, ensure_ascii=False, separators=(",", ":")).encode(errors="replace") + b"\n"
