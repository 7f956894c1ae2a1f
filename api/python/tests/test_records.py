from __future__ import annotations

import asyncio
import json
import threading
from typing import Any, Iterable

import stead

from .case import Test


def say(room: dict[str, list[str]], message: str) -> None:
    room["messages"].append(message)
    if message == "bad":
        raise ValueError("no such message")


rooms = stead.Records(say, {"messages": []})


class TestRecords(Test):
    def open(self) -> stead.RecordState:
        return rooms.open(self.sidecar.headers())

    def read_again(self) -> Any:
        """Returns the messages that another process would have."""
        self.sidecar.undo()
        return self.open().value["messages"]

    def test_records_are_applied_again(self) -> None:
        room = self.open()
        room.add("a")
        room.add("b")
        room.save()
        room.add("c")
        room.save()
        self.assertEqual((self.sidecar.text, self.sidecar.writes), ('\n"a"\n"b"\n"c"', 2))
        self.assertEqual(self.read_again(), ["a", "b", "c"])

    def test_many_threads(self) -> None:
        def run(name: int) -> None:
            for i in range(20):
                room = self.open()
                room.add(f"{name}.{i}")
                room.save()

        threads = [threading.Thread(target=run, args=(name,)) for name in range(8)]
        for thread in threads:
            thread.start()
        for thread in threads:
            thread.join()
        messages = self.open().value["messages"]
        self.assertEqual(sorted(messages), sorted(f"{name}.{i}" for name in range(8) for i in range(20)))
        self.assertEqual(self.read_again(), messages)

    def test_refused_record_is_undone(self) -> None:
        room = self.open()
        room.add("a")
        room.save()
        self.sidecar.refuses = True
        room.add("b")
        self.assertRaises(stead.Refused, room.save)
        self.sidecar.refuses = False
        self.assertEqual(self.open().value, {"messages": ["a"]})

    def test_connection_that_ends_before_the_response(self) -> None:
        room = self.open()
        room.add("a")
        self.sidecar.loses_response = True
        room.save()
        self.assertFalse(self.sidecar.loses_response)
        self.assertEqual(self.sidecar.text, '\n"a"')

    def test_record_that_cannot_be_added(self) -> None:
        room = self.open()
        room.add("a")
        with self.assertRaisesRegex(ValueError, "no such message"):
            room.add("bad")
        self.assertRaises(TypeError, room.add, {1, 2})
        room.add("b")
        room.save()
        self.assertEqual(room.value["messages"], ["a", "b"])
        self.assertEqual(self.sidecar.text, '\n"a"\n"b"')

    def test_apply_gets_what_other_nodes_get(self) -> None:
        room = self.open()
        message: Any = {1: ("a", "\ud800")}
        room.add(message)
        room.save()
        message.clear()
        self.assertEqual(room.value["messages"], [{"1": ["a", "\ud800"]}])
        self.assertEqual(self.read_again(), room.value["messages"])

    def test_long_records_are_replaced_by_the_value(self) -> None:
        last = stead.Records(lambda value, message: value.update(message=message))
        state = last.open(self.sidecar.headers())
        message, lengths = "é" * 10000, []
        for _ in range(12):
            state.add(message)
            state.save()
            lengths.append(round(len(self.sidecar.text.encode()) / 20000))
        self.assertEqual(lengths, [1, 2, 3, 1, 2, 3, 4, 1, 2, 3, 4, 1])
        self.assertEqual(json.loads(self.sidecar.text), {"message": message})

    def test_records_stay_while_json_would_change_the_value(self) -> None:
        by_length = stead.Records(lambda value, text: value.update({len(text): True}))
        state = by_length.open(self.sidecar.headers())
        with self.assertWarnsRegex(RuntimeWarning, r"state\[100000\] has a key of type int"):
            state.add("x" * 100_000)
        self.assertRaises(TypeError, state.add, "x" * 17_000_000)
        state.save()
        self.sidecar.undo()
        self.assertEqual(by_length.open(self.sidecar.headers()).value, {100_000: True})

    def test_state_that_was_stored_as_a_whole(self) -> None:
        for text in '{"messages":["a"]}', '{"messages":["a"]}\n':
            self.sidecar.undo()
            self.sidecar.text = text
            room = self.open()
            room.add("b")
            room.save()
            self.assertEqual(self.read_again(), ["a", "b"])

    def test_state_that_cannot_be_read(self) -> None:
        self.sidecar.text = '\n"a"\n"bad"'
        with self.assertRaisesRegex(ValueError, "cannot read the stored state of the key acme: .*no such message"):
            self.open()
        self.assertEqual(self.sidecar.text, '\n"a"\n"bad"')
        self.sidecar.text = '\n"a"'
        self.assertEqual(self.open().value, {"messages": ["a"]})

    def test_change_without_a_record(self) -> None:
        room = self.open()
        room.value["messages"].append("unknown")
        room.save()
        self.assertEqual(self.sidecar.writes, 0)
        room.value = {"messages": ["new"]}
        room.add("a")
        room.save()
        self.assertEqual(self.sidecar.text, '{"messages":["new"]}\n"a"')
        room.value = {"messages": []}
        room.save()
        self.assertEqual(self.sidecar.text, "")

    def test_one_way_for_a_key(self) -> None:
        room = self.open()
        for other in stead.open, stead.Records(say).open:
            with self.assertRaisesRegex(ValueError, "in another way"):
                other(self.sidecar.headers())
        self.assertIs(self.open(), room)

    def test_bad_arguments(self) -> None:
        async def apply(value: Any, record: Any) -> None: ...

        bad: Any
        for bad in None, apply:
            self.assertRaises(TypeError, stead.Records, bad)
        for bad in 0, "text":
            self.assertRaises(TypeError, stead.Records, say, bad)


class TestMiddleware(Test):
    def test_wsgi(self) -> None:
        def app(environ: dict[str, Any], start_response: Any) -> Iterable[bytes]:
            room = environ["stead.state"]
            room.add(environ["REQUEST_METHOD"])
            body = json.dumps(room.value["messages"]).encode()
            start_response("200 OK", [("Content-Length", str(len(body)))])
            yield body
            room.add("late")

        wrapped = stead.WSGI(app, rooms)
        self.assertEqual(self.wsgi(wrapped), ("200 OK", b'["GET"]'))
        self.assertEqual(self.wsgi(wrapped, "HEAD")[0], "200 OK")
        self.assertEqual(self.sidecar.text, '\n"GET"\n"late"\n"HEAD"\n"late"')

    def test_asgi(self) -> None:
        async def app(scope: dict[str, Any], _receive: Any, send: Any) -> None:
            room = scope["stead.state"]
            room.add("a")
            await send({"type": "http.response.start", "status": 200, "headers": []})
            await send({"type": "http.response.body", "body": b"1", "more_body": True})
            room.add("b")
            await asyncio.gather(*(room.asave() for _ in range(3)))
            room.add("c")
            await send({"type": "http.response.body", "body": b"2"})

        self.assertEqual(self.asgi(stead.ASGI(app, rooms)), (200, b"12"))
        self.assertEqual((self.sidecar.text, self.sidecar.writes), ('\n"a"\n"b"\n"c"', 3))
