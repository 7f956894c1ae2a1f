"""Follows the ring: a thread asks the control plane for newer versions."""
from __future__ import annotations

import itertools
import json
import logging
import random
import threading
import time
from typing import Callable

from .members import MemberError, Members, Response, UnknownService
from .ring import Ring, RingError, decode
from .ringfile import RingFile

FIRST_WAIT = 2.0  # seconds that the first ring may take
FETCH_TIMEOUT = 5.0  # seconds for a full ring
POLL_WAIT, POLL_SPREAD = 45.0, 2.8  # seconds that a member waits for a newer version; the second is random, to spread the polls
POLL_GRACE = 5.0  # seconds added for the network
SAVE_INTERVAL = 1.0  # seconds between two writes to disk at least: while slots move there are many rings per second
# A delta costs as much as the whole ring, and a drain makes many. So the thread rests after each, and the next one has all changes since.
REST_FACTOR, REST_MAX = 100, 1.0  # times the CPU that the last poll took; seconds
CLOSE_TIMEOUT = 2.0  # seconds that the thread may take to end: it may be connecting
DELAY_MIN, DELAY_MAX = 0.05, 2.0  # seconds after the first failure, and after many

TYPE_RING, TYPE_DELTA = "application/vnd.stead.ring", "application/vnd.stead.ring-delta+json"

logger = logging.getLogger("stead.client")


class OtherCluster(MemberError):
    """A member has the ring of another cluster."""

    def __init__(self, ring: Ring, known: Ring) -> None:
        super().__init__(f"the control plane belongs to cluster {ring.cluster}, not {known.cluster}")
        self.ring = ring


class Follower:
    """Holds the newest ring that this program can use. Once a ring has nodes, only rings of the same cluster follow."""

    def __init__(self, members: Members, file: RingFile | None, on_ring: Callable[[Ring], None]) -> None:
        self.members, self.file, self.on_ring = members, file, on_ring
        self.ring: Ring | None = None  # requests are routed by it
        self.refusal = ""  # why the newest ring is not used
        self._known: Ring | None = None  # the newest one that the control plane has sent
        self._saved: Ring | None = None
        self._save_at = 0.0
        self.reset()
        self._load()
        try:
            self._start()
        finally:
            members.close()
        if self.refusal:
            raise RingError(f"cannot route requests: {self.refusal}")

    def reset(self) -> None:
        """Forgets the thread. A child process calls it: threads do not survive a fork."""
        self._changed = threading.Condition()
        self._starting = threading.Lock()
        self._thread: threading.Thread | None = None
        self._closed = threading.Event()
        self._hurry = threading.Event()  # the thread is not to rest
        self.members._connection = None  # the parent uses it

    def _load(self) -> None:
        try:
            self._known = self._saved = self.file.load() if self.file else None
            if self._known:
                self._use(self._known)
        except (OSError, RingError) as error:
            logger.warning("ignoring the ring on disk: %s", error)

    def _start(self) -> None:
        """Gets the first ring, if a member responds in time."""
        self.members.resume()
        until, members = time.monotonic() + FIRST_WAIT, len(self.members.addresses)
        for attempt in itertools.count():
            left = until - time.monotonic()
            try:
                return self._fetch(max(left / max(1, members - attempt), DELAY_MIN))  # a member that hangs leaves time for the others
            except MemberError as error:
                if isinstance(error, OtherCluster) and not error.ring.is_empty and self.members.agree_on(error.ring.cluster):
                    raise RingError(f"{error}: correct the members, or use another data_dir") from None
                if isinstance(error, UnknownService) and not self._known:  # with a saved ring, the members may wait for a restore
                    raise RingError(str(error)) from None
                if left < DELAY_MIN:
                    return logger.warning("no ring from the control plane yet: %s", error)
            self.members.skip()
            if attempt >= members - 1:
                time.sleep(DELAY_MIN)

    def run(self) -> None:
        """Starts the thread if it does not run."""
        if self._thread and self._thread.is_alive():
            return
        with self._starting:
            if not (self._thread and self._thread.is_alive()):
                self._closed = threading.Event()
                self._thread = threading.Thread(target=self._follow, args=(self._closed,), name="stead ring", daemon=True)
                self._thread.start()

    def close(self) -> None:
        """Stops the thread. The ring remains."""
        self._closed.set()
        self.hurry()
        until = time.monotonic() + CLOSE_TIMEOUT
        while self._thread and self._thread.is_alive() and time.monotonic() < until:
            self.members.interrupt()
            self._thread.join(0.01)

    def hurry(self) -> None:
        """Says that a request waits for a newer ring."""
        self._hurry.set()

    def wait(self, ring: Ring | None, seconds: float) -> None:
        """Waits until there is a newer ring than the given one, at most for a time."""
        self.hurry()
        with self._changed:
            self._changed.wait_for(lambda: self.ring is not ring, seconds)

    def _follow(self, closed: threading.Event) -> None:
        failures, logged = 0, ""
        while not closed.is_set():
            self._save()
            try:
                former, began = self._known, time.thread_time()
                self._poll()
                failures = 0
                if only_slots_moved(former, self._known) and not closed.is_set():
                    self._hurry.wait(min((time.thread_time() - began) * REST_FACTOR, REST_MAX))
                self._hurry.clear()
            except MemberError as error:
                if closed.is_set():
                    break
                if str(error) != logged:
                    logger.warning("cannot follow the ring, trying another member: %s", error)
                logged = str(error)
                self.members.skip()
                closed.wait(random.uniform(0, min(DELAY_MAX, DELAY_MIN * 2 ** min(failures, 10))))
                failures += 1
        self.members.close()
        self._save(at_once=True)

    def _poll(self) -> None:
        """Waits for a newer ring."""
        known = self._known
        if known is None:
            return self._fetch(FETCH_TIMEOUT)
        wait = POLL_WAIT + random.uniform(0, POLL_SPREAD) if self._saved is known or not self.file else SAVE_INTERVAL
        began = time.monotonic()
        path = f"/v1/ring?after={known.version}&wait={wait:.1f}s"
        response = self.members.get(path, f"{TYPE_DELTA}, {TYPE_RING}", wait + POLL_GRACE, known.cluster)
        if response.code in ("version_gone", "wrong_cluster"):
            return self._fetch(FETCH_TIMEOUT)
        has_new_members = self.members.learn(response, known.cluster)
        if response.status == 204:
            if not has_new_members and time.monotonic() - began < wait / 2:
                raise MemberError("the member responded to the poll too early and without a ring")
            return None
        if response.kind != TYPE_DELTA:
            return self._accept(read_ring(response))
        try:
            ring = known.apply(json.loads(response.body))
        except ValueError as error:
            logger.info("getting the full ring: %s", error)
            return self._fetch(FETCH_TIMEOUT)
        return self._accept(ring)

    def _fetch(self, timeout: float) -> None:
        response = self.members.get("/v1/ring", TYPE_RING, timeout)
        if response.code == "service_unknown":
            raise UnknownService(self.members.service)
        ring = read_ring(response)
        self._accept(ring)
        self.members.learn(response, ring.cluster)

    def _accept(self, ring: Ring) -> None:
        known = self._known
        if self.members.service and ring.settings["service"] != self.members.service:
            raise UnknownService(self.members.service)
        if known and ring.cluster != known.cluster and not known.is_empty:
            raise OtherCluster(ring, known)
        if known and ring.cluster == known.cluster and ring.version <= known.version:
            if ring.version < known.version:
                raise MemberError(f"the member has an older ring: {ring.version}")
            return
        if (known is None or known.is_empty) and not self.members.agree_on(ring.cluster):
            raise MemberError("the members belong to different clusters, and no cluster has most of them")
        self._known = ring
        try:
            self._use(ring)
        except RingError as error:
            self.refusal = str(error)
            logger.error("requests are routed by %s: %s", f"ring {self.ring.version}" if self.ring else "proxies", error)

    def _use(self, ring: Ring) -> None:
        """Routes requests by a ring. Raises RingError if this version does not know its key rules."""
        ring.rules
        with self._changed:
            self.ring, self.refusal = ring, ""
            self._changed.notify_all()
        self.on_ring(ring)

    def _save(self, at_once: bool = False) -> None:
        ring = self._known
        if not self.file or ring is None or ring is self._saved or time.monotonic() < self._save_at and not at_once:
            return
        self._save_at = time.monotonic() + SAVE_INTERVAL
        self._saved = ring
        try:
            self.file.save(ring)
        except OSError as error:
            logger.error("cannot save the ring: %s", error)


def only_slots_moved(former: Ring | None, ring: Ring | None) -> bool:
    """Whether slots have moved between nodes that work. Requests can then do with an older ring: a former owner names the new one."""
    if former is None or ring is None or ring is former:
        return False
    is_healthy = all(node.status in ("up", "draining") for node in ring.nodes.values())
    return is_healthy and ring.nodes == former.nodes and ring.settings == former.settings


def read_ring(response: Response) -> Ring:
    if response.status != 200 or response.kind != TYPE_RING:
        raise MemberError(f"the response has status {response.status} {response.code} and is not a ring")
    try:
        return decode(response.body)
    except RingError as error:
        raise MemberError(str(error)) from error
