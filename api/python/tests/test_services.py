from __future__ import annotations

import importlib.util
import logging
import ssl
import tempfile
import unittest
from typing import Any
from unittest import mock

import stead.client
from stead.client import follower
from stead.client.cluster import Cluster
from stead.client.ring import Node
from stead.client.security import check_service

from .fakecluster import CLUSTER, EchoNode, Handler, Member, Server, make_ring

BLOG = "b" * 32


class TestServices(unittest.TestCase):
    def setUp(self) -> None:
        logging.disable()
        self.addCleanup(logging.disable, logging.NOTSET)
        self.node = self.serve(EchoNode("n1"))
        blog = make_ring([self.node.node], cluster=BLOG, service="blog", added=True, keys=[], no_key="any")
        self.services = {"kv": self.serve(Member(make_ring([Node("n1", "127.0.0.1:1", "down")]))), "blog": self.serve(Member(blog))}
        self.is_old = False  # the member knows no paths below /services
        self.members = [self.serve(Server(self.respond)).address]

    def serve(self, server: Any) -> Any:
        self.addCleanup(server.close)
        return server

    def respond(self, request: Handler) -> None:
        if not request.path.startswith("/services/"):
            return self.services["kv"].serve(request)
        if self.is_old:
            return request.answer(404, b'{"code":"not_found"}', Content_Type="application/problem+json", Stead_Cluster=CLUSTER)
        _, _, name, rest = request.path.split("/", 3)
        if name not in self.services:
            body = b'{"code":"service_unknown"}'
            return request.answer(404, body, Content_Type="application/problem+json", Stead_Cluster=CLUSTER, Stead_Service="")
        request.path = f"/{rest}"
        return self.services[name].serve(request)

    def cluster_of(self, service: str | None, data_dir: str | None = None) -> str:
        cluster = Cluster(self.members, data_dir, (), None, None, None, service)
        cluster.run()
        cluster.close()
        assert cluster.ring
        return cluster.ring.cluster

    def test_own_ring(self) -> None:
        with tempfile.TemporaryDirectory() as directory:
            self.assertEqual([self.cluster_of(name, directory) for name in (None, "blog", "kv")], [CLUSTER, BLOG, CLUSTER])
            with self.assertRaisesRegex(ValueError, "the cluster has no service news"):
                self.cluster_of("news", directory)
            with self.assertRaisesRegex(ValueError, "service '../blog' is not"):
                self.cluster_of("../blog", directory)
            del self.services["blog"]  # new members, before a restore
            with mock.patch.object(follower, "FIRST_WAIT", 0):
                self.assertEqual(self.cluster_of("blog", directory), BLOG)

    def test_old_member(self) -> None:
        self.is_old = True
        self.assertEqual(self.cluster_of("kv"), CLUSTER)
        with self.assertRaisesRegex(ValueError, "the cluster has no service blog"):
            self.cluster_of("blog")

    def get(self, library: str, **options: Any) -> int:
        if not importlib.util.find_spec(library):
            self.skipTest(f"{library} is not installed")
        if library == "httpx":
            import httpx
            with httpx.Client(transport=stead.client.HTTPXTransport(self.members, **options)) as client:
                return client.get("http://shop/", headers={"X-Key": "acme"}).status_code
        import requests
        with requests.Session() as session:
            session.mount("http://shop/", stead.client.RequestsAdapter(self.members, **options))
            return session.get("http://shop/", headers={"X-Key": "acme"}).status_code

    def test_requests(self) -> None:
        """A stateless service needs no key, and a proxy learns which service is meant."""
        proxy = self.serve(EchoNode("proxy"))
        for library in ("requests", "httpx"):
            with self.subTest(library):
                self.assertEqual(self.get(library, service="blog"), 200)
                self.assertEqual(self.node.requests.pop().headers["Stead-Cluster"], BLOG)
                for service in ("kv", None):
                    self.assertEqual(self.get(library, service=service, proxies=[f"http://{proxy.address}"]), 200)
                    self.assertEqual(proxy.requests.pop().headers["Stead-Service"], service)

    def test_certificates(self) -> None:
        def holds(certified: list[str], **settings: Any) -> bool:
            try:
                check_service({"subject": [[("organizationalUnitName", f"stead-service-{name}")] for name in certified]}, settings)
            except ssl.SSLCertVerificationError:
                return False
            return True

        self.assertEqual([holds(names, service="kv") for names in ([], ["kv"], ["blog"])], [True, True, False])
        self.assertEqual([holds(names, service="blog", added=True) for names in ([], ["blog"], ["blog", "kv"])], [False, True, False])
