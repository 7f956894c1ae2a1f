from __future__ import annotations

import asyncio
import gc
import importlib.util
import io
import logging
import os
import pickle
import tempfile
import threading
import time
import unittest
import warnings
from typing import Any, Callable, Iterator, NamedTuple
from unittest import mock

import stead.client
from stead.client import delivery
from stead.client.ring import Node, Ring

from .fakecluster import CERTIFICATES, EchoNode, Handler, Member, Server, disconnect, make_ring, misdirect, misdirect_early, \
    server_context
from .wait import LIMIT, wait_for


class Result(NamedTuple):
    status: int
    text: str
    headers: Any


class Library(unittest.TestCase):
    """The tests of all transports. Each subclass sends requests by one library."""

    name = ""

    @classmethod
    def setUpClass(cls) -> None:
        if not importlib.util.find_spec(cls.name):
            raise unittest.SkipTest(f"{cls.name} is not installed")

    def setUp(self) -> None:
        logging.disable()
        self.addCleanup(logging.disable, logging.NOTSET)
        self.n1, self.n2 = self.serve(EchoNode("n1")), self.serve(EchoNode("n2"))

    def serve(self, server: Any) -> Any:
        self.addCleanup(server.close)
        return server

    def connect(self, ring: Ring | None = None, **options: Any) -> Member:
        """Makes the transport, and returns the member of the control plane that it follows."""
        member: Member = self.serve(Member(ring or make_ring([self.n1.node, self.n2.node])))
        self.open([member.address], **options)
        return member

    def open(self, members: list[str], **options: Any) -> None:
        raise NotImplementedError

    def send(self, method: str = "GET", key: str | None = "acme", body: Any = None, timeout: Any = 10, path: str = "/a",
             **headers: str) -> Result:
        raise NotImplementedError

    def parts(self, parts: list[bytes]) -> Any:
        """Returns a body that the library reads while it sends it."""
        return iter(parts)

    def test_sends_to_node(self) -> None:
        self.connect()
        got = self.send("PUT", body=b"hello", path="/a%2fb/%41?q=%20", stead_key="forged", Stead_Node="forged", Cookie="a=b")
        self.assertEqual(got.status, 200)
        self.assertRegex(got.text, "^n1 PUT shop.example/a%2[fF]b/(A|%41)[?]q=%20 key=acme hello$")
        self.assertNotIn("Stead-Epoch", got.headers)
        sent = self.n1.requests[0].headers
        self.assertEqual(sent.get_all("Stead-Node"), ["n1"])
        self.assertIsNone(sent["Stead_Key"])
        self.assertEqual(sent["Cookie"], "a=b")
        self.send(Stead_Show="node")
        self.assertEqual(self.send(Stead_Show="node").headers["Stead-Node"], "n1")
        self.assertEqual(self.n1.connections, 1, "the connection is not used again")

    def test_problem(self) -> None:
        self.connect()
        got = self.send(key=None)
        self.assertEqual((got.status, got.headers["Content-Type"]), (400, "application/problem+json"))
        self.assertIn('"code":"no_key"', got.text)
        self.assertEqual(self.send("HEAD", key=None)[:2], (400, ""))

    def test_bodies(self) -> None:
        self.connect()
        long = [b"%07d " % i * 10_000 for i in range(30)]  # more than is kept
        self.assertTrue(self.send("PUT", body=self.parts(long)).text.endswith(" " + b"".join(long).decode()))
        self.assertTrue(self.send("PUT", body=self.parts([b"he", b"llo"]), Content_Length="5").text.endswith(" hello"))
        self.assertIsNone(self.n1.requests[-1].headers["Transfer-Encoding"])
        json = {"key": None, "Content_Type": "application/json"}
        self.assertTrue(self.send("POST", body=self.parts([b'{"id":', b'"bob"}']), **json).text.endswith('key=bob {"id":"bob"}'))
        self.assertTrue(self.send("POST", body=b'{"id":7}', **json).text.endswith('key=7 {"id":7}'))
        self.assertEqual(self.send("POST", body=self.parts([b" " * 300_000]), **json).status, 413)

    def test_follows_slot(self) -> None:
        self.connect()
        for body in (b"hello", self.parts([b"he", b"llo"])):
            self.n1.first = [misdirect(Stead_Epoch="6", Stead_Owner="n2")]
            self.assertEqual(self.send("POST", body=body).text, "n2 POST shop.example/a key=acme hello")

    def test_long_body_follows_slot(self) -> None:
        """A node refuses a request before it has read the body."""
        self.connect()
        self.n1.first = [misdirect_early]
        if self.name == "requests":
            self.assertTrue(self.send("POST", body=b"x" * (16 << 20)).text.startswith("n2 POST"))
        else:  # some versions of httpx do not read the response
            self.assertEqual(self.send("POST", body=b"x" * (16 << 20), Idempotency_Key="1").status, 200)

    def test_follows_ring(self) -> None:
        member = self.connect()
        self.send()
        member.publish(make_ring([self.n1.node, self.n2.node], primary=1, version=2, epoch=6))
        wait_for(lambda: self.send().text.startswith("n2"))

    def test_repeats(self) -> None:
        self.connect()
        self.n1.first = [disconnect]
        self.assertEqual(self.send().status, 200)
        self.n1.first = [disconnect]
        self.assertEqual(self.send("POST", Idempotency_Key="1").status, 200)
        self.n1.first = [disconnect]
        with self.assertRaises(self.errors.ConnectionError if self.name == "requests" else self.errors.TransportError) as caught:
            self.send("POST")
        self.assertEqual(caught.exception.request.url, "http://shop.example/a")
        self.check_chain(caught.exception, [])

    def check_chain(self, error: BaseException | None, earlier: list[BaseException]) -> None:
        """Programs that print the errors behind an error must come to an end."""
        if error:
            self.assertNotIn(error, earlier)
            self.check_chain(error.__cause__, [*earlier, error])
            self.check_chain(error.__context__, [*earlier, error])

    @property
    def errors(self) -> Any:
        return importlib.import_module(self.name)

    def test_timeout(self) -> None:
        self.connect()
        done = threading.Event()
        self.addCleanup(done.set)
        self.n1.first = [lambda request: done.wait()]
        began = time.monotonic()
        with self.assertRaises(self.errors.ReadTimeout):
            self.send("GET", timeout=0.2)
        self.assertLess(time.monotonic() - began, 4)  # httpx has a timeout of 5 s by default

    def test_falls_back_to_proxies(self) -> None:
        proxy = self.serve(EchoNode("proxy"))
        gone = Node("n1", "127.0.0.1:1", "up")
        with mock.patch.object(delivery, "CONNECT_TIMEOUT", 0.2):
            self.connect(make_ring([gone]), proxies=[f"http://{proxy.address}"])
            for body in (b"hello", self.parts([b"he", b"llo"])):
                self.assertEqual(self.send("POST", body=body).text, "proxy POST shop.example/a key=None hello")
            self.connect(make_ring([gone]))
            got = self.send()
            self.assertEqual((got.status, got.headers["Retry-After"]), (503, "1"))
            self.assertIn("Errno", got.text)

    def test_idle_connections(self) -> None:
        with mock.patch.object(self.module(), "IDLE_MAX", 0.05), mock.patch.object(self.module(), "LIMITS", self.limits(), create=True):
            self.connect()
            self.send()
            time.sleep(0.1)
            self.send()
        self.assertEqual(self.n1.connections, 2)

    def module(self) -> Any:
        return importlib.import_module("stead.client.requestspools" if self.name == "requests" else "stead.client.httpxtransport")

    def limits(self) -> Any:
        return None if self.name == "requests" else self.errors.Limits(keepalive_expiry=0.05)

    def test_node_hangs(self) -> None:
        """Once a node is down and silent, requests that wait for it follow its slots. Those that must not run twice fail."""
        listener = self.hanging_node()
        nodes = [Node("n1", listener, "up"), self.n2.node]
        member = self.connect(make_ring(nodes))
        results: dict[str, Result] = {}
        threads = [threading.Thread(target=lambda method=method: results.update({method: self.send(method)}))  # type: ignore[misc]
                   for method in (["GET", "POST"] if self.name == "requests" else ["GET"])]
        for thread in threads:
            thread.start()
        wait_for(lambda: self.arrived >= len(threads))
        member.publish(make_ring([nodes[0]._replace(status="down"), nodes[1]], primary=1, version=2, epoch=6))
        for thread in threads:
            thread.join(LIMIT)
        self.assertTrue(results["GET"].text.startswith("n2"), results)
        if "POST" in results:
            self.assertIn("owner_timeout", results["POST"].text)

    def hanging_node(self) -> str:
        """Returns the address of a node that accepts connections and never responds."""
        self.arrived = 0
        done = threading.Event()
        self.addCleanup(done.set)

        def hang(_: Handler) -> None:
            self.arrived += 1
            done.wait()

        address: str = self.serve(Server(hang)).address
        return address

    @unittest.skipUnless(hasattr(os, "fork"), "there is no fork here")
    def test_fork(self) -> None:
        """A child process, as those of gunicorn and Celery, has its own connections, and follows the ring itself."""
        member = self.connect()
        self.send()
        with warnings.catch_warnings():
            warnings.simplefilter("ignore")  # the child leaves its parent's connections open
            child = os.fork()
        if not child:
            status = 1
            warnings.simplefilter("ignore")
            try:
                assert self.send().text.startswith("n1")
                wait_for(lambda: self.send().text.startswith("n2"))
                status = 0
            finally:
                os._exit(status)
        wait_for(lambda: self.n1.connections == 2)
        member.publish(make_ring([self.n1.node, self.n2.node], primary=1, version=2, epoch=6))
        self.assertEqual(os.waitpid(child, 0)[1], 0)
        wait_for(lambda: self.send().text.startswith("n2"))

    def test_tls(self) -> None:
        """A certificate of the cluster's CA is not enough: its role must be that of a node."""
        client = str(CERTIFICATES / "client.pem")
        options = {"ca": str(CERTIFICATES / "ca.pem"), "cert": client, "key": client}
        for role, status in (("node", 200), ("member", 503)):
            node = self.serve(EchoNode("n1", tls=server_context(role)))
            member = self.serve(Member(make_ring([node.node]), tls=server_context("member")))
            with mock.patch.object(delivery, "CONNECT_TIMEOUT", 0.5):
                self.open([member.address], **options)
                got = self.send("PUT", body=b"x" * 100_000)
            self.assertEqual(got.status, status, got.text[:500])
        self.assertIn("the certificate is for member, not for a node", got.text)

    def test_starts_from_disk(self) -> None:
        with tempfile.TemporaryDirectory() as directory, mock.patch("stead.client.follower.FIRST_WAIT", 0.1):
            member = self.connect(data_dir=directory)
            self.send()
            wait_for(lambda: "ring" in os.listdir(directory))
            self.stop()
            member.close()
            self.open([member.address], data_dir=directory)
            self.assertEqual(self.send().status, 200)

    def stop(self) -> None:
        raise NotImplementedError


class TestRequests(Library):
    name = "requests"

    def open(self, members: list[str], **options: Any) -> None:
        import requests
        self.adapter = stead.client.RequestsAdapter(members, **options)
        self.session = requests.Session()
        self.session.trust_env = False
        self.session.mount("http://shop.example/", self.adapter)
        self.addCleanup(self.session.close)

    def stop(self) -> None:
        self.session.close()

    def send(self, method: str = "GET", key: str | None = "acme", body: Any = None, timeout: Any = 10, path: str = "/a",
             **headers: str) -> Result:
        fields = {name.replace("_", "-"): value for name, value in headers.items()}
        if key:
            fields["X-Key"] = key
        response = self.session.request(method, f"http://shop.example{path}", headers=fields, data=body, timeout=timeout)
        return Result(response.status_code, response.text, response.headers)

    def test_file(self) -> None:
        """A file is read again, however long it is."""
        self.connect()
        self.n1.first = [misdirect(Stead_Epoch="6", Stead_Owner="n2")]
        content = b"x" * (3 << 20)
        file = io.BytesIO(b"skipped" + content)
        file.seek(7)
        self.assertTrue(self.send("PUT", body=file).text.endswith("key=acme " + content.decode()))

    def test_session(self) -> None:
        """Cookies, redirects, authentication and streams work as with any adapter."""
        import requests
        self.connect()
        self.n1.first = [lambda request: request.answer(302, Location="/b", Set_Cookie="a=b"),
                         lambda request: request.answer(401, WWW_Authenticate='Digest realm="r", nonce="n", qop="auth"')]
        auth = requests.auth.HTTPDigestAuth("ann", "secret")
        got = self.session.get("http://shop.example/a", headers={"X-Key": "acme"}, auth=auth, stream=True)
        self.assertEqual((got.status_code, got.url, got.history[0].cookies["a"]), (200, "http://shop.example/b", "b"))
        self.assertEqual(b"".join(got.iter_content(3)), b"n1 GET shop.example/b key=acme ")
        sent = self.n1.requests[-1].headers
        self.assertEqual((sent["Cookie"], sent["Authorization"][:6]), ("a=b", "Digest"))

    def test_pickle(self) -> None:
        self.connect()
        self.session = pickle.loads(pickle.dumps(self.session))
        self.addCleanup(self.session.close)
        self.assertEqual(self.send().status, 200)

    def test_forgotten(self) -> None:
        """The thread of a session that is never closed ends with it."""
        self.connect()
        self.send()
        thread = self.adapter.cluster.follower._thread
        self._cleanups = [cleanup for cleanup in self._cleanups if cleanup[0] != self.session.close]
        del self.adapter, self.session
        gc.collect()
        self.assertFalse(thread.is_alive())

    def test_timeouts(self) -> None:
        import urllib3
        self.connect()
        for timeout in (None, 5, (None, 5), (5, None), urllib3.Timeout(5), urllib3.Timeout(connect=5)):
            self.assertEqual(self.send(timeout=timeout).status, 200)


class TestHTTPX(Library):
    name = "httpx"

    def open(self, members: list[str], **options: Any) -> None:
        import httpx
        self.client = httpx.Client(transport=stead.client.HTTPXTransport(members, **options))
        self.addCleanup(self.client.close)

    def stop(self) -> None:
        self.client.close()

    def send(self, method: str = "GET", key: str | None = "acme", body: Any = None, timeout: Any = 10, path: str = "/a",
             **headers: str) -> Result:
        fields = {name.replace("_", "-"): value for name, value in headers.items()}
        if key:
            fields["X-Key"] = key
        response = self.client.request(method, f"http://shop.example{path}", headers=fields, content=body, timeout=timeout)
        return Result(response.status_code, response.text, response.headers)


class TestAsyncHTTPX(Library):
    name = "httpx"

    def setUp(self) -> None:
        super().setUp()
        self.loop = asyncio.new_event_loop()
        self.addCleanup(self.loop.close)

    def open(self, members: list[str], **options: Any) -> None:
        import httpx
        self.client = httpx.AsyncClient(transport=stead.client.AsyncHTTPXTransport(members, **options))
        self.addCleanup(self.stop)

    def stop(self) -> None:
        self.loop.run_until_complete(self.client.aclose())

    def send(self, method: str = "GET", key: str | None = "acme", body: Any = None, timeout: Any = 10, path: str = "/a",
             **headers: str) -> Result:
        fields = {name.replace("_", "-"): value for name, value in headers.items()}
        if key:
            fields["X-Key"] = key
        sending = self.client.request(method, f"http://shop.example{path}", headers=fields, content=body, timeout=timeout)
        response = self.loop.run_until_complete(sending)
        return Result(response.status_code, response.text, response.headers)

    def parts(self, parts: list[bytes]) -> Any:
        async def read() -> Any:
            for part in parts:
                yield part
        return read()


class TestArguments(unittest.TestCase):
    def test_invalid(self) -> None:
        from stead.client.cluster import Cluster
        f: Callable[..., Iterator[Any]] = lambda members=["127.0.0.1:1"], **options: Cluster(  # type: ignore[assignment]  # noqa: E731
            members, None, options.get("proxies", []), options.get("ca"), options.get("cert"), options.get("key"))
        for members in ([], "127.0.0.1:1", ["127.0.0.1"], ["https://127.0.0.1:1"], ["ftp://127.0.0.1:1"], ["127.0.0.1:1/x"], ["a:b"]):
            with self.subTest(members), self.assertRaises(ValueError):
                f(members)
        for proxy in ("127.0.0.1:8080", "http://a/b", "ftp://a"):
            with self.subTest(proxy), self.assertRaises(ValueError):
                f(proxies=[proxy])
        with self.assertRaises(ValueError):
            f(cert="cert.pem")


del Library  # only its subclasses run
