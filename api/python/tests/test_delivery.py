from __future__ import annotations

import json
import types
import unittest
from pathlib import Path
from typing import Any, Callable
from unittest import mock

from stead.client import delivery
from stead.client.body import Body
from stead.client.cluster import Cluster, NodeClock
from stead.client.delivery import Delivery, Disconnected, Read, Response, Send, Unreachable, Wait
from stead.client.names import Names
from stead.client.nodewatch import NodeWatch
from stead.client.problem import Problem
from stead.client.ring import Node, Ring
from stead.client.transport import run

from .fakecluster import make_ring

CASES = Path(__file__).parents[3] / "internal/testkit/delivery/testdata/cases.json"

N1, N2 = Node("n1", "10.0.0.1:7500", "up"), Node("n2", "h2c://10.0.0.2:7500", "up")
TO_N1, TO_N2, PROXY = "http://10.0.0.1:7500", "http://10.0.0.2:7500", "http://10.0.0.9:8080"
OK = Response(200, {})
UNREACHABLE, DISCONNECTED = Unreachable(ConnectionRefusedError("refused")), Disconnected(ConnectionResetError("reset"))

Results = Callable[[Send], Any]


def misdirected(**headers: str) -> Response:
    return Response(421, {name.replace("_", "-"): value for name, value in headers.items()})


class TestDelivery(unittest.TestCase):
    """Deliveries without I/O: time passes only while they wait."""

    def setUp(self) -> None:
        self.now = 100.0
        clock = mock.patch.object(delivery, "time", types.SimpleNamespace(monotonic=lambda: self.now))
        clock.start()
        self.addCleanup(clock.stop)
        self.cluster = Cluster.__new__(Cluster)
        self.cluster.scheme, self.cluster.service, self.cluster.proxies, self.cluster._clocks = "http", "", [], {}
        self.cluster._turn = iter(range(1000))  # type: ignore[assignment]
        self.cluster.names = Names()
        self.cluster.watch = NodeWatch(None, self.cluster.names)
        self.cluster.watch._wake = lambda: None  # type: ignore[method-assign]
        self.use(make_ring([N1, N2]))

    def use(self, ring: Ring | None) -> None:
        self.cluster.follower = types.SimpleNamespace(ring=ring)  # type: ignore[assignment]

    def deliver(self, *results: Any, method: str = "POST", headers: dict[str, str] | None = None, body: Body | None = None,
                timeout: float | None = None, on_wait: Callable[[], None] = lambda: None) -> Any:
        """Returns where the request was sent, and the result: a status or the code of a problem. The last of the results repeats."""
        fields = [(name.encode(), value.encode()) for name, value in ({"X-Key": "acme"} if headers is None else headers).items()]
        self.sent: list[Send] = []
        self.last = None
        left = list(results)

        def carry_out(step: Any) -> Any:
            if isinstance(step, Read):
                assert body
                return body.read(step.limit)
            if isinstance(step, Wait):
                self.now += step.seconds
                return on_wait()
            self.sent.append(step)
            if body and body.content is None:
                for _ in body.stream():
                    pass
            self.last = left.pop(0) if len(left) > 1 else left[0]
            if isinstance(self.last, Exception):
                raise self.last
            return self.last

        body = body or Body(0, b"", ())
        self.problem = run(Delivery(self.cluster, method, b"/a", fields, body, timeout).steps(), carry_out)
        return [step.base for step in self.sent], self.problem.code if isinstance(self.problem, Problem) else self.last.status

    def test_group_is_the_key(self) -> None:
        for groups, key, group, slot in ((10, "acme", "group-02-of-10", 2), (64, "42", "group-13-of-64", 13),
                                         (1, "acme", "group-0-of-1", 0),
                                         (64, "group-07-of-64", "group-07-of-64", 7), (100, "group-07-of-64", "group-025-of-100", 25)):
            with self.subTest(group):
                self.use(make_ring([N1, N2], groups=groups))
                self.deliver(OK, headers={"X-Key": key})
                sent = {name.lower(): value for name, value in (self.sent[0].headers or {}).items()}
                self.assertEqual((sent["stead-key"], sent["stead-slot"]), (group, str(slot)))

    def test_cases(self) -> None:
        """All implementations of delivery must pass these. internal/testkit/delivery/delivery.go describes them."""
        for case in json.loads(CASES.read_text()):
            with self.subTest(case["name"]):
                nodes = [node._replace(status="down") if node.id == case.get("down") else node for node in (N1, N2)]
                self.use(make_ring(nodes, no_key=case.get("no_key", "reject")))
                results = [Response(each["status"], each.get("headers", {})) if "status" in each else DISCONNECTED
                           for each in case["attempts"]]
                try:
                    _, got = self.deliver(*results, OK, method=case["method"], headers=case["headers"])
                except ConnectionResetError:
                    got = "owner_failed"
                self.assertEqual(str(got), case["want"])
                self.assertEqual([(step.base, step.headers.get("Stead-Epoch")) for step in self.sent],
                                 [({"n1": TO_N1, "n2": TO_N2}[each["node"]], each.get("epoch")) for each in case["attempts"]])

    def test_node_without_tls(self) -> None:
        self.cluster.scheme = "https"
        for prefix, scheme in ("", "https"), ("http://", "http"), ("http+h2c://", "http"):
            self.use(make_ring([N1._replace(address=prefix + N1.address)]))
            self.assertEqual(self.deliver(OK), ([f"{scheme}://{N1.address}"], 200))

    def test_headers(self) -> None:
        self.assertEqual(self.deliver(OK, headers={"X-Key": "b /ö"}), ([TO_N1], 200))
        self.assertEqual(self.sent[0].headers, {"Stead-Cluster": "0123456789abcdef0123456789abcdef", "Stead-Node": "n1", "Stead-Epoch": "5",
                                                "Stead-Key": "b%20%2F%C3%B6", "Stead-Slot": self.sent[0].headers["Stead-Slot"]})

    def test_deadline(self) -> None:
        """The node gets the time when the client stops waiting, by its own clock."""
        self.cluster._clocks["n1"] = NodeClock()
        self.cluster._clocks["n1"]._offset = 1000
        for timeout, want in ((None, 161000), (5, 106000), (90, 161000)):
            self.deliver(OK, timeout=timeout)
            self.assertEqual(self.sent[0].headers["Stead-Expires"], str(want))

    def test_follows_owner(self) -> None:
        moved = misdirected(Stead_Epoch="6", Stead_Owner="n2")
        self.assertEqual(self.deliver(moved, OK), ([TO_N1, TO_N2], 200))
        self.assertEqual((self.sent[1].headers["Stead-Epoch"], self.sent[1].headers["Stead-Node"]), ("6", "n2"))

    def test_waits_for_newer_ring(self) -> None:
        """An owner is not followed if the node knows no higher epoch, or does not list it."""
        for headers in ({"Stead_Epoch": "5", "Stead_Owner": "n2"}, {"Stead_Epoch": "6", "Stead_Owner": "n3"}, {"Stead_Epoch": "6"}):
            with self.subTest(headers):
                self.use(make_ring([N1, N2]))
                result = self.deliver(misdirected(**headers), OK, on_wait=lambda: self.use(make_ring([N1, N2], primary=1, version=2)))
                self.assertEqual(result, ([TO_N1, TO_N2], 200))

    def test_moving_slot_ends(self) -> None:
        for timeout, waits in ((None, 10), (2, 2)):
            began = self.now
            self.assertEqual(self.deliver(misdirected(Stead_Epoch="5"), timeout=timeout)[1], "slot_moving")
            self.assertAlmostEqual(self.now - began, waits, delta=0.3)

    def test_redirects_are_limited(self) -> None:
        """Two nodes that name each other do not get the request without an end."""
        epochs = iter(range(6, 1000))

        class Circle(Response):
            @property
            def headers(self) -> Any:  # type: ignore[override]
                return {"Stead-Epoch": str(next(epochs)), "Stead-Owner": "n2"}

            @headers.setter
            def headers(self, _: Any) -> None:
                pass

        bases, code = self.deliver(Circle(421, {}))
        self.assertEqual(code, "slot_moving")
        self.assertLess(len(bases), 60)

    def test_late_write(self) -> None:
        """A node refuses a write that could be late, and names its clock: the request is sent again at once."""
        began = self.now
        self.assertEqual(self.deliver(misdirected(Stead_Epoch="5", Stead_Clock="7"), OK), ([TO_N1, TO_N1], 200))
        self.assertEqual(self.now, began)
        self.assertIn("Stead-Expires", self.sent[1].headers)

    def test_other_node_at_address(self) -> None:
        moved = Node("n1", "10.0.0.3:7500", "up")
        result = self.deliver(misdirected(Stead_Node="n7"), OK, on_wait=lambda: self.use(make_ring([moved, N2], version=2)))
        self.assertEqual(result, ([TO_N1, "http://10.0.0.3:7500"], 200))
        self.assertEqual(self.deliver(misdirected(Stead_Node="n7"))[1], "owner_down")

    def test_own_421_of_service(self) -> None:
        self.assertEqual(self.deliver(misdirected()), ([TO_N1], 421))

    def test_node_refuses_connections(self) -> None:
        result = self.deliver(UNREACHABLE, UNREACHABLE, OK)
        self.assertEqual(result, ([TO_N1] * 3, 200))
        began = self.now
        self.assertEqual(self.deliver(UNREACHABLE)[1], "owner_down")
        self.assertAlmostEqual(self.now - began, 3, delta=0.3)
        self.assertIn("refused", self.problem.detail)

    def test_falls_back_to_proxies(self) -> None:
        self.cluster.proxies = [PROXY]
        bases, status = self.deliver(*[UNREACHABLE] * 19, OK)
        self.assertEqual((bases[-1], status, self.sent[-1].headers), (PROXY, 200, None))
        began = self.now
        self.assertEqual(self.deliver(OK), ([PROXY], 200), "the node that cannot be reached is tried again")
        self.assertEqual(self.now, began)
        self.assertEqual(self.deliver(UNREACHABLE), ([PROXY], "owner_down"))
        self.cluster.watch.unreachable.clear()
        self.assertEqual(self.deliver(OK), ([TO_N1], 200))

    def test_tries_all_proxies(self) -> None:
        self.use(None)
        self.cluster.proxies = [PROXY, "http://10.0.0.8:8080", "http://10.0.0.7:8080"]
        bases, code = self.deliver(UNREACHABLE)
        self.assertEqual((sorted(bases), code), (sorted(self.cluster.proxies), "no_ring"))
        with self.assertRaises(ConnectionResetError):
            self.deliver(DISCONNECTED)

    def test_node_is_down(self) -> None:
        self.use(make_ring([N1._replace(status="down"), N2]))
        self.assertEqual(self.deliver(OK), ([], "owner_down"))
        self.cluster.proxies = [PROXY]
        self.assertEqual(self.deliver(OK), ([PROXY], 200))

    def test_repeats_only_what_may_run_twice(self) -> None:
        cases = [("GET", {}, True), ("HEAD", {}, True), ("OPTIONS", {}, True), ("PUT", {}, False), ("POST", {}, False),
                 ("DELETE", {}, False), ("POST", {"idempotency-key": "1"}, True)]
        for method, headers, repeats in cases:
            with self.subTest(method=method, headers=headers):
                if repeats:
                    self.assertEqual(self.deliver(DISCONNECTED, OK, method=method, headers={"X-Key": "a", **headers}), ([TO_N1] * 2, 200))
                else:
                    with self.assertRaises(ConnectionResetError):
                        self.deliver(DISCONNECTED, OK, method=method, headers={"X-Key": "a", **headers})
                    self.assertEqual(len(self.sent), 1)

    def test_node_hangs(self) -> None:
        """Its connections were ended because it is down and silent."""
        self.cluster.watch.silent.add(N1.address)
        self.assertEqual(self.deliver(DISCONNECTED), ([TO_N1], "owner_timeout"))

    def test_long_stream(self) -> None:
        """A body can be sent again if it is short, or if its source can be read again."""
        moved = misdirected(Stead_Epoch="6", Stead_Owner="n2")
        parts = [b"x" * 1000] * 2000
        self.assertEqual(self.deliver(moved, OK, body=Body(-1, None, iter(parts[:1000]))), ([TO_N1, TO_N2], 200))
        self.assertEqual(self.deliver(moved, OK, body=Body(-1, None, iter(parts))), ([TO_N1], "slot_moving"))
        self.assertEqual(self.deliver(moved, OK, body=Body(-1, None, iter(parts), lambda: iter(parts))), ([TO_N1, TO_N2], 200))
        with self.assertRaises(ConnectionResetError):
            self.deliver(DISCONNECTED, OK, method="GET", body=Body(-1, None, iter(parts)))

    def test_key_in_body(self) -> None:
        headers = {"Content-Type": "application/json"}
        self.assertEqual(self.deliver(OK, headers=headers, body=Body(-1, None, iter([b'{"id":', b'"acme"}']))), ([TO_N1], 200))
        self.assertEqual(self.sent[0].headers["Stead-Key"], "acme")
        self.assertEqual(self.deliver(OK, headers=headers, body=Body(-1, None, iter([b" " * 100_000] * 3))), ([], "too_large"))
        self.assertEqual(self.deliver(OK, headers=headers, body=Body(7, b'{"a":1}', ())), ([], "no_key"))
        self.assertEqual(self.deliver(OK, headers=headers, body=Body(8, b'{"id":""}', ())), ([], "bad_key"))

    def test_caches_refuse_no_body(self) -> None:
        self.use(make_ring([N1], cache=True))
        headers = {"Content-Type": "application/json"}
        odd = [Body(len(text), text, ()) for text in (b'{"id":""}', b"{", b'{"id":null}')]
        for body in (Body(-1, None, iter([b" " * 100_000] * 3)), *odd):
            self.assertEqual(self.deliver(OK, headers=headers, body=body), ([TO_N1], 200))
            self.assertNotIn("Stead-Key", self.sent[0].headers)

    def test_no_key(self) -> None:
        self.assertEqual(self.deliver(OK, headers={"A": "b"}), ([], "no_key"))
        self.use(make_ring([N1, N2], no_key="any"))
        self.assertEqual({*self.deliver(OK, headers={"A": "b"})[0], *self.deliver(OK, headers={"A": "b"})[0]}, {TO_N1, TO_N2})
        self.assertNotIn("Stead-Key", self.sent[0].headers)
        self.assertEqual(len(set(self.deliver(UNREACHABLE, OK, headers={"A": "b"})[0])), 2)
        self.use(make_ring([N1, N2], no_key="sticky"))
        self.assertEqual(self.deliver(OK, headers={"A": "b"}), ([], "no_key"))
        self.cluster.proxies = [PROXY]
        self.assertEqual(self.deliver(OK, headers={"A": "b"}), ([PROXY], 200))

    def test_sessions_need_a_proxy(self) -> None:
        self.use(make_ring([N1, N2], sessions="cookie"))
        self.assertEqual(self.deliver(OK), ([], "no_key"))
        self.cluster.proxies = [PROXY]
        self.assertEqual(self.deliver(OK), ([PROXY], 200))

    def test_nothing_to_send_to(self) -> None:
        self.use(make_ring([N1], primary=None))
        self.assertEqual(self.deliver(OK), ([], "slot_unassigned"))
        self.use(make_ring([], primary=None, no_key="any"))
        self.assertEqual(self.deliver(OK, headers={"A": "b"}), ([], "owner_down"))

    def test_shows_node(self) -> None:
        self.deliver(OK, headers={"X-Key": "acme", "stead-show": "node"})
        self.assertEqual(self.sent[0].response_headers["Stead-Node"], "n1")
        self.deliver(OK)
        self.assertEqual(self.sent[0].response_headers, {})


class TestBody(unittest.TestCase):
    def test_source_fails(self) -> None:
        """What was read before is not sent as if it were all."""
        def source() -> Any:
            yield b"half"
            raise OSError("the disk is broken")
        body = Body(-1, None, source())
        with self.assertRaises(OSError):
            list(body.stream())
        self.assertFalse(body.is_replayable)

    def test_interrupted(self) -> None:
        """A node that refuses a request need not read all of the body."""
        body = Body(-1, None, iter([b"a", b"b", b"c"]))
        self.assertEqual(next(body.stream()), b"a")
        self.assertEqual(list(body.stream()), [b"a", b"b", b"c"])


class TestNodeClock(unittest.TestCase):
    def test_estimates(self) -> None:
        with mock.patch("stead.client.cluster.time.monotonic", lambda: 10.0):
            clock = NodeClock()
            self.assertIsNone(clock.at(10))
            clock.learn("5000", 9.9)
            self.assertEqual(clock.at(9.9), 5000)
            clock.learn("5050", 9.9)  # agrees with the estimate
            self.assertEqual(clock.at(9.9), 5000)
            clock.learn("90000", 9.9)  # the node has restarted
            self.assertEqual(clock.at(9.9), 90000)
            clock.learn(None, 0)
            clock.learn("x", 0)
            self.assertEqual(clock.at(9.9), 90000)
