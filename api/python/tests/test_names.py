from __future__ import annotations

import os
import socket
import threading
import time
import unittest
from typing import Any
from unittest import mock

from stead.client import names
from stead.client.names import Names
from stead.client.nodewatch import Connections

from .wait import LIMIT, wait_for


class TestNames(unittest.TestCase):
    def setUp(self) -> None:
        patch = mock.patch.multiple(names, INTERVAL=0.0, PAUSE=0.0)
        patch.start()
        self.addCleanup(patch.stop)
        self.answers: Any = ["10.0.0.1", "fd00::1"]
        self.may_answer = threading.Event()
        self.may_answer.set()
        patch = mock.patch.object(socket, "getaddrinfo", self.look_up)
        patch.start()
        self.addCleanup(patch.stop)
        self.addCleanup(self.may_answer.set)

    def look_up(self, host: str, port: None, type: int) -> Any:
        answers = self.answers
        self.may_answer.wait(2 * LIMIT)
        if isinstance(answers, Exception):
            raise answers
        return [(0, 0, 0, "", (answer, 0)) for answer in answers]

    def test_known_addresses(self) -> None:
        """They are used while the name server is slow, or away."""
        known = Names()
        self.may_answer.clear()
        self.assertIsNone(known.place("node.test:7500"))
        self.may_answer.set()
        self.assertEqual(known.wait("node.test:7500", LIMIT), "10.0.0.1:7500")
        self.answers = OSError("the name server is away")
        for _ in range(50):
            self.assertEqual(known.place("node.test:7500"), "10.0.0.1:7500")
            time.sleep(0.001)
        self.answers = ["10.0.0.9"]
        self.may_answer.clear()
        self.assertEqual(known.place("node.test:7500"), "10.0.0.1:7500")
        self.may_answer.set()
        wait_for(lambda: known.place("node.test:7500") == "10.0.0.9:7500")

    def test_several_addresses(self) -> None:
        known = Names()
        known.wait("node.test:1", LIMIT)
        known.skip("node.test:1")
        self.assertEqual(known.place("node.test:1"), "[fd00::1]:1")
        known.skip("node.test:1")
        self.assertEqual(known.place("node.test:1"), "10.0.0.1:1")

    def test_no_address(self) -> None:
        self.answers = OSError("no such name")
        known = Names()

        def error() -> str:
            with self.assertRaises(OSError) as caught:
                known.wait("node.test:1", 0.1)
            return str(caught.exception)

        wait_for(lambda: "no such name" in error())
        self.may_answer.clear()
        began = time.monotonic()
        with self.assertRaises(OSError):
            Names().wait("node.test:1", 0.1)
        self.assertLess(time.monotonic() - began, LIMIT)

    def test_addresses_need_no_look_up(self) -> None:
        self.answers = AssertionError("it is looked up")
        for address in ("10.0.0.1:7500", "[fd00::1]:7500"):
            self.assertEqual(Names().place(address), address)


class TestConnections(unittest.TestCase):
    def test_ends(self) -> None:
        connections = Connections()
        with socket.create_server(("127.0.0.1", 0)) as server:
            opened = [socket.create_connection(server.getsockname()) for _ in range(40)]
            for connection in opened:
                connections.add("a:1", connection)
            for connection in opened[:-1]:
                connection.close()
            self.assertEqual(connections.addresses(), ["a:1"])
            connections.end("a:1")
            self.assertEqual(opened[-1].recv(1), b"")
            opened[-1].close()
            self.assertEqual(connections.addresses(), [])

    def test_closed_ones_are_forgotten(self) -> None:
        connections = Connections()
        for _ in range(1000):
            with socket.socket() as connection:
                connections.add("a:1", connection)
        self.assertLess(len(connections._open["a:1"]), 40)


if hasattr(os, "fork"):
    class TestFork(unittest.TestCase):
        def test_look_up_runs(self) -> None:
            """A look-up that ran in the parent process does not keep its child from looking up."""
            known = Names()
            known._names["node.test"] = names.Name()
            known._names["node.test"].is_running = True
            known.reset()
            with mock.patch.object(socket, "getaddrinfo", lambda *_, **__: [(0, 0, 0, "", ("10.0.0.1", 0))]):
                self.assertEqual(known.wait("node.test:1", LIMIT), "10.0.0.1:1")
