"""What the tests of stead.client need of a cluster: a member of the control plane, nodes, and proxies, on loopback."""
from __future__ import annotations

import json
import socket
import ssl
import struct
import threading
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any, Callable

from stead.client.follower import TYPE_DELTA, TYPE_RING
from stead.client.ring import NO_NODE, Node, Ring, Version

CLUSTER = "0123456789abcdef0123456789abcdef"
SLOTS = 256
CERTIFICATES = Path(__file__).parent / "certificates"


def make_ring(nodes: list[Node], primary: int | None = 0, version: int = 1, epoch: int = 5, cluster: str = CLUSTER,
              **settings: Any) -> Ring:
    """Returns a ring in which one node has all slots."""
    settings = {"service": "kv", "state": "none", "keys": ["header:X-Key", "json:/id"], "no_key": "reject", "slot_bits": 8, "replicas": 1,
                "hash": "siphash-2-4", "hash_key": "00" * 16, **settings}
    slots = struct.pack(">QH", epoch, NO_NODE if primary is None else primary) * SLOTS
    return Ring(settings, cluster, Version(1, version), version - 1, dict(enumerate(nodes)), slots)


def delta_between(old: Ring, new: Ring) -> dict[str, Any]:
    """Returns the delta to a ring with other nodes, in which all slots have changed."""
    nodes = [{"index": index, **node._asdict()} for index, node in new.nodes.items()]
    slots = [[slot, *new._row.unpack_from(new.slots, slot * new._row.size)] for slot in range(SLOTS)]
    return {"cluster": new.cluster, "from": old.version._asdict(), "to": new.version._asdict(), "previous": new.previous,
            "digest": new.digest(), "settings": new.settings, "nodes": nodes, "slots": slots}


def server_context(name: str) -> ssl.SSLContext:
    """Returns the TLS settings of a server with one of the certificates, which are valid until 2120."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(CERTIFICATES / f"{name}.pem")
    context.load_verify_locations(CERTIFICATES / "ca.pem")
    context.verify_mode = ssl.CERT_REQUIRED
    return context


class QuietServer(ThreadingHTTPServer):
    daemon_threads = True
    request_queue_size = 100

    def handle_error(self, *_: object) -> None:
        """Clients may disconnect."""


class Server:
    """An HTTP server whose responses are those of a function. Each connection has a thread."""

    def __init__(self, respond: Callable[[Handler], None], tls: Any = None) -> None:
        self.respond = respond
        self.connections = 0
        self.server = QuietServer(("127.0.0.1", 0), type("Bound", (Handler,), {"owner": self}))
        if tls:
            self.server.socket = tls.wrap_socket(self.server.socket, server_side=True, do_handshake_on_connect=False)
        self.address = f"127.0.0.1:{self.server.server_port}"
        threading.Thread(target=self.server.serve_forever, args=(0.01,), daemon=True).start()

    def close(self) -> None:
        self.server.shutdown()
        self.server.server_close()


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True
    owner: Server

    def setup(self) -> None:
        super().setup()
        self.owner.connections += 1

    def handle_method(self) -> None:
        self.owner.respond(self)

    do_GET = do_HEAD = do_PUT = do_POST = do_OPTIONS = handle_method

    def body(self) -> bytes:
        if self.headers.get("Transfer-Encoding") != "chunked":
            return self.rfile.read(int(self.headers.get("Content-Length") or 0))
        parts = []
        while True:
            size = int(self.rfile.readline(), 16)
            parts.append(self.rfile.read(size))
            self.rfile.readline()
            if not size:
                return b"".join(parts)

    def answer(self, status: int, body: bytes = b"", **headers: str) -> None:
        self.send_response(status)
        for name, value in headers.items():
            self.send_header(name.replace("_", "-"), value)
        if status != 204:
            self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        if self.command != "HEAD":
            self.wfile.write(body)

    def log_message(self, *_: object) -> None:
        pass


class Member(Server):
    """A member of the control plane. Long polls wait until publish is called."""

    def __init__(self, ring: Ring | None, tls: Any = None) -> None:
        self.ring = ring
        self.members = ""  # the list in responses with a full ring
        self.delta_faults: dict[str, Any] = {}
        self.changed = threading.Condition()
        self.requests: list[str] = []
        super().__init__(self.serve, tls)

    def publish(self, ring: Ring) -> None:
        with self.changed:
            self.old, self.ring = self.ring, ring
            self.changed.notify_all()

    def close(self) -> None:
        with self.changed:
            self.ring = None
            self.changed.notify_all()
        super().close()

    def serve(self, request: Handler) -> None:
        self.requests.append(request.path)
        after = request.path.partition("after=")[2].partition("&")[0]
        with self.changed:
            seconds = float(request.path.partition("wait=")[2].strip("s") or 0)
            is_newer = self.changed.wait_for(lambda: not after or self.ring is None or str(self.ring.version) != after, seconds)
            ring = self.ring
        if not is_newer:
            request.answer(204)
        elif ring is None:
            request.answer(503, b'{"code":"no_leader"}', Content_Type="application/problem+json")
        elif request.path == "/livez":
            request.answer(200, Stead_Cluster=ring.cluster)
        elif after and str(self.old.version) == after:
            delta = json.dumps({**delta_between(self.old, ring), **self.delta_faults}).encode()
            request.answer(200, delta, Content_Type=f"{TYPE_DELTA}; v=1", Stead_Cluster=ring.cluster)
        else:
            request.answer(200, ring.encode(), Content_Type=f"{TYPE_RING}; v=1", Stead_Cluster=ring.cluster, Stead_Members=self.members)


class EchoNode(Server):
    """A node that says what it has got. The first requests can get other responses."""

    def __init__(self, name: str, *first: Callable[[Handler], None], tls: Any = None) -> None:
        self.name, self.first = name, list(first)
        self.requests: list[Handler] = []
        super().__init__(self.serve, tls)

    @property
    def node(self) -> Node:
        return Node(self.name, self.address, "up")

    def serve(self, request: Handler) -> None:
        if request.command == "OPTIONS":
            return request.answer(200)
        self.requests.append(request)
        if self.first:
            return self.first.pop(0)(request)
        text = f"{self.name} {request.command} {request.headers['Host']}{request.path} key={request.headers['Stead-Key']} ".encode()
        return request.answer(200, text + request.body(), Content_Type="text/plain; charset=utf-8", Stead_Epoch="5", Stead_Clock="1000")


def misdirect(**headers: str) -> Callable[[Handler], None]:
    """Refuses a request as a node does that does not have the slot."""
    def respond(request: Handler) -> None:
        request.body()
        request.answer(421, b"elsewhere", **headers)
    return respond


def misdirect_early(request: Handler) -> None:
    """Refuses a request with a long body as a Go server does: it does not read it."""
    request.answer(421, Stead_Epoch="6", Stead_Owner="n2", Connection="close")
    request.connection.shutdown(socket.SHUT_WR)
    time.sleep(0.2)
    request.close_connection = True


def disconnect(request: Handler) -> None:
    """Ends the connection without a response."""
    request.body()
    request.close_connection = True
