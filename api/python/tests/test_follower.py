from __future__ import annotations

import logging
import tempfile
import threading
import time
import unittest
from pathlib import Path
from unittest import mock

from stead.client import follower
from stead.client.follower import Follower
from stead.client.members import Members
from stead.client.names import Names
from stead.client.ring import Node, Ring, RingError, decode
from stead.client.ringfile import RingFile

from .fakecluster import Member, make_ring
from .wait import LIMIT, wait_for

NODES = [Node("n1", "127.0.0.1:7501", "up"), Node("n2", "127.0.0.1:7502", "up")]
OTHER = "f" * 32


class TestFollower(unittest.TestCase):
    def setUp(self) -> None:
        logging.disable()
        self.addCleanup(logging.disable, logging.NOTSET)
        patch = mock.patch.multiple(follower, FIRST_WAIT=LIMIT, CLOSE_TIMEOUT=LIMIT, DELAY_MAX=0.05, SAVE_INTERVAL=0.05)
        patch.start()
        self.addCleanup(patch.stop)
        directory = tempfile.TemporaryDirectory()
        self.addCleanup(directory.cleanup)
        self.directory = Path(directory.name) / "new"

    def member(self, ring: Ring | None) -> Member:
        member = Member(ring)
        self.addCleanup(member.close)
        return member

    def follow(self, *members: Member, on_disk: bool = False, prefer: int = 0) -> Follower:
        listed = Members([member.address for member in members], None, Names(), str(self.directory) if on_disk else None)
        listed.preferred = prefer
        followed = Follower(listed, RingFile(str(self.directory)) if on_disk else None, lambda ring: None)
        self.addCleanup(followed.close)
        followed.run()
        return followed

    def follow_in_vain(self, *members: Member, on_disk: bool = False) -> Follower:
        """Does the same for members that have no ring for the follower."""
        with mock.patch.object(follower, "FIRST_WAIT", 0.3):
            return self.follow(*members, on_disk=on_disk)

    def test_deltas(self) -> None:
        member = self.member(make_ring(NODES))
        followed = self.follow(member)
        ring = make_ring(NODES[::-1], version=2)
        member.publish(ring)
        followed.wait(followed.ring, LIMIT)
        assert followed.ring
        self.assertEqual(followed.ring.encode(), ring.encode())
        self.assertEqual(sum(path == "/v1/ring" for path in member.requests), 1)

    @mock.patch.multiple(follower, REST_FACTOR=1e9, REST_MAX=10 * LIMIT)
    def test_rest_while_slots_move(self) -> None:
        """The follower skips versions, unless a request waits or a node has changed."""
        member = self.member(make_ring(NODES))
        followed = self.follow(member)

        def publish(ring: Ring) -> None:
            member.publish(ring)
            wait_for(lambda: followed.ring and followed.ring.version == ring.version)

        publish(make_ring(NODES, primary=1, version=2))
        resting, polls = followed.ring, len(member.requests)
        down = [NODES[0]._replace(status="down"), NODES[1]]
        for version in range(3, 9):
            member.publish(make_ring(down, primary=1, version=version))
        self.assertEqual(len(member.requests), polls)
        followed.wait(resting, LIMIT)
        assert followed.ring
        self.assertEqual(followed.ring.version.number, 8)
        wait_for(lambda: len(member.requests) == polls + 2)
        publish(make_ring(down, primary=1, version=9))
        publish(make_ring(down, primary=1, version=10))

    def test_saved_members(self) -> None:
        """They are used if they are of the same cluster, and for the same given ones."""
        old, fresh = self.member(make_ring(NODES)), self.member(make_ring(NODES, version=2))
        foreign = self.member(make_ring(NODES, cluster=OTHER))
        old.members = f"{foreign.address},{fresh.address}"
        self.follow(old, on_disk=True).close()
        old.publish(make_ring(NODES, cluster=OTHER))  # another cluster has got the address
        with mock.patch("stead.client.members.SURVEY_TIMEOUT", LIMIT):
            followed = self.follow(old, on_disk=True)
        assert followed.ring
        self.assertEqual(followed.ring.version.number, 2)
        wait_for(lambda: len(foreign.requests) > 0)
        self.assertEqual(set(foreign.requests), {"/livez"})
        with self.assertRaisesRegex(RingError, "correct the members"):
            self.follow(foreign, on_disk=True)

    def test_wrong_digest(self) -> None:
        """The full ring is fetched instead."""
        member = self.member(make_ring(NODES))
        member.delta_faults = {"digest": "00" * 32}
        followed = self.follow(member)
        wait_for(lambda: len(member.requests) > 1)
        member.publish(make_ring(NODES[::-1], version=2))
        wait_for(lambda: followed.ring and followed.ring.version.number == 2)
        self.assertEqual(sum(path == "/v1/ring" for path in member.requests), 2)

    def test_member_fails(self) -> None:
        first, second, third = self.member(make_ring(NODES)), self.member(make_ring(NODES)), self.member(None)
        followed = self.follow(first, third, second)
        wait_for(lambda: len(first.requests) > 1)
        first.close()
        wait_for(lambda: any("after" in path for path in second.requests))
        second.publish(make_ring(NODES, version=2))
        wait_for(lambda: followed.ring and followed.ring.version.number == 2)

    def test_first_ring_arrives_late(self) -> None:
        member = self.member(None)
        followed = self.follow_in_vain(member)
        self.assertIsNone(followed.ring)
        member.publish(make_ring(NODES))
        wait_for(lambda: followed.ring)

    def test_other_cluster(self) -> None:
        """A member at an address that now belongs to another cluster is ignored, if most of the others agree."""
        foreign = self.member(make_ring(NODES, version=9, cluster=OTHER))
        followed = self.follow(foreign, self.member(make_ring(NODES)), self.member(make_ring(NODES)))
        assert followed.ring
        self.assertNotEqual(followed.ring.cluster, OTHER)
        self.assertIsNone(self.follow_in_vain(foreign, self.member(make_ring(NODES))).ring, "no cluster has most of the members")

    def test_saved_ring(self) -> None:
        member = self.member(make_ring(NODES))
        followed = self.follow(member, on_disk=True)
        for version in range(2, 6):
            member.publish(make_ring(NODES, version=version))
            wait_for(lambda: followed.ring and followed.ring.version.number == version)
        wait_for(lambda: (self.directory / "ring").exists() and decode((self.directory / "ring").read_bytes()).version.number == 5)
        self.assertEqual([path.name for path in self.directory.iterdir()], ["ring"])
        member.close()
        again = self.follow_in_vain(member, on_disk=True)
        assert again.ring
        self.assertEqual(again.ring.version.number, 5)
        with self.assertRaisesRegex(RingError, "correct the members"):
            self.follow(self.member(make_ring(NODES, cluster=OTHER)), on_disk=True)

    def test_damaged_file(self) -> None:
        self.directory.mkdir()
        (self.directory / "ring").write_bytes(b"SRV1 damaged")
        followed = self.follow(self.member(make_ring(NODES)), on_disk=True)
        self.assertTrue(followed.ring)
        followed.close()
        decode((self.directory / "ring").read_bytes())

    def test_unknown_rules(self) -> None:
        """The first ring must be usable. Later, requests are routed by the old one."""
        with self.assertRaisesRegex(RingError, "grpc:/x"):
            self.follow(self.member(make_ring(NODES, keys=["grpc:/x"])))
        member = self.member(make_ring(NODES))
        followed = self.follow(member)
        wait_for(lambda: len(member.requests) > 1)
        member.publish(make_ring(NODES, version=2, keys=["grpc:/x"]))
        wait_for(lambda: followed.refusal)
        assert followed.ring
        self.assertEqual(followed.ring.version.number, 1)
        wait_for(lambda: len(member.requests) > 2)
        time.sleep(0.05)
        self.assertLess(len(member.requests), 5, "the ring is fetched again and again")
        member.publish(make_ring(NODES, version=3))
        wait_for(lambda: followed.ring and followed.ring.version.number == 3)

    @mock.patch.object(follower, "POLL_WAIT", 10 * LIMIT)
    def test_close(self) -> None:
        """It does not wait for the long poll."""
        followed = self.follow(self.member(make_ring(NODES)))
        followed.close()
        self.assertNotIn("stead ring", [thread.name for thread in threading.enumerate()])
