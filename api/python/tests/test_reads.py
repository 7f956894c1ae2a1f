"""A read and a refused record do no work that grows with the state, and can change nothing."""
from __future__ import annotations

import copy
import json
import operator
from contextlib import contextmanager
from typing import Any, Callable, Iterable, Iterator
from unittest import mock

import stead

from .case import Test

TEXT = '{"items":[{"n":1},{"n":2}]}'
CHANGES: list[Callable[[Any], Any]] = [
    lambda value: operator.setitem(value, "a", 1), lambda value: operator.delitem(value, "items"), lambda value: value.pop("items"),
    lambda value: value["items"].append(1), lambda value: operator.iadd(value["items"], [1]), lambda value: value["items"].sort(),
    lambda value: value.get("items")[0].update(n=5), lambda value: value["items"][:1][0].clear(),
    lambda value: [item.setdefault("m", 1) for items in value.values() for item in items],
]


def serving(handle: Callable[[Any], Any]) -> Any:
    def app(environ: Any, start_response: Any) -> Iterable[bytes]:
        start_response("200 OK", [])
        yield repr(handle(environ["stead.state"])).encode()
    return stead.WSGI(app)


class TestRead(Test):
    def setUp(self) -> None:
        super().setUp()
        self.sidecar.text = TEXT

    def count(self) -> bytes:
        return self.wsgi(serving(lambda state: len(state.read()["items"])))[1]

    @contextmanager
    def without_json(self) -> Iterator[None]:
        with mock.patch.multiple(json, dumps=mock.DEFAULT, loads=mock.DEFAULT) as functions:
            yield
        self.assertEqual([function.call_count for function in functions.values()], [0, 0])

    def test_only_the_first_read_after_a_change_uses_json(self) -> None:
        async def app(scope: Any, _receive: Any, send: Any) -> None:
            await send({"type": "http.response.start", "status": 200, "headers": []})
            await send({"type": "http.response.body", "body": b"%d" % len(scope["stead.state"].read()["items"])})

        for want in b"3", b"4":
            self.wsgi(serving(lambda state: state.value["items"].append(len(state.read()["items"]))))
            self.assertEqual(self.count(), want)
            with self.without_json():
                self.assertEqual(self.count(), want)
                self.assertEqual(self.asgi(stead.ASGI(app)), (200, want))
                self.assertEqual(len(stead.open(self.sidecar.headers()).read()["items"]), int(want))
                self.assertRaises(KeyError, self.wsgi, serving(lambda state: state.read()["none"]))

    def test_read_sees_the_changes_of_its_request(self) -> None:
        def handle(state: Any) -> Any:
            items, before = state.value["items"], state.read()
            items.clear()
            return len(before["items"]), len(state.read()["items"])

        self.assertEqual(self.wsgi(serving(handle))[1], b"(2, 0)")
        self.assertEqual(self.sidecar.text, '{"items":[]}')

    def test_read_shows_only_what_is_replicated(self) -> None:
        state = stead.open(self.sidecar.headers())
        state.value["items"].pop()
        self.assertEqual((self.count(), self.sidecar.text), (b"1", '{"items":[{"n":1}]}'))
        state.value["items"].pop()
        self.assertEqual((state.read(), self.sidecar.text), ({"items": []}, '{"items":[]}'))

    def test_value_of_an_earlier_request(self) -> None:
        items = stead.open(self.sidecar.headers()).value["items"]
        self.count()
        self.wsgi(serving(lambda _state: items.clear()))
        self.assertEqual((self.sidecar.text, self.count()), ('{"items":[]}', b"0"))

    def test_changes_are_refused(self) -> None:
        value = stead.open(self.sidecar.headers()).read()
        for change in CHANGES:
            self.assertRaises(TypeError, change, value)
        copy.deepcopy(value)["items"][0]["n"] = 5
        self.assertEqual(json.dumps(value, separators=(",", ":")), TEXT)


class TestCheck(Test):
    def open(self, check: Any) -> Any:
        self.sidecar.text = TEXT + '\n{"n":3}'
        self.apply = mock.Mock(side_effect=lambda value, record: value["items"].append(record))
        return stead.Records(self.apply, check=check).open(self.sidecar.headers())

    def test_refusal_builds_nothing_again(self) -> None:
        def check(value: Any, record: Any) -> None:
            if record in value["items"]:
                raise ValueError("it is there")

        state = self.open(check)
        value = state.value
        self.assertRaisesRegex(ValueError, "it is there", state.add, {"n": 3})
        state.add({"n": 4})
        state.save()
        self.assertIs(state.value, value)
        self.assertEqual((self.apply.call_count, self.sidecar.text), (2, TEXT + '\n{"n":3}\n{"n":4}'))

    def test_misuse(self) -> None:
        check = mock.Mock()
        state = self.open(check)
        misuses = [lambda value, _record, change=change: change(value) for change in CHANGES]
        for check.side_effect in [*misuses, lambda _value, record: record.clear(), lambda _value, _record: False]:
            self.assertRaises(TypeError, state.add, {"n": 4})
        self.assertEqual((state.value, state.has_changed()), ({"items": [{"n": 1}, {"n": 2}, {"n": 3}]}, False))
