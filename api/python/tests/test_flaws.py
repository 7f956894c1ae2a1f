"""A state is refused unless JSON gives it back as it was."""
from __future__ import annotations

import collections
import datetime
import decimal
import http
import json
import math
import unittest
from typing import Any

from stead.flaws import dump_exactly
from stead.readonly import freeze


class TestFlaws(unittest.TestCase):
    def test_value_that_would_change(self) -> None:
        def f(part: Any, want: str, error: type[Exception] = TypeError) -> None:
            with self.subTest(want), self.assertRaises(error) as raised:
                dump_exactly({"n": 1, "all": [{}, part]})
            self.assertIn(f"state['all'][1]{want}", str(raised.exception))

        f((1, 2), " is of type tuple; store list(value)")
        f({1}, " is of type set; store list(value)")
        f(collections.defaultdict(list), " is of type defaultdict; store dict(value)")
        f(collections.Counter(), " is of type Counter")
        f(http.HTTPStatus.OK, " is of type HTTPStatus; store its .value")
        f(datetime.date.today(), " is of type date; store value.isoformat()")
        f(decimal.Decimal(1), " is of type Decimal")
        f(b"a", " is of type bytes")
        for key in 7, 1.5, True, None:
            f({"a": 1, key: 1}, f"[{key}] has a key of type {type(key).__name__}; use a str")
        f("\ud83d" + "\ude00", " has a pair of surrogates", ValueError)
        cycle: Any = {"a": []}
        cycle["a"].append(cycle)
        f(cycle, "['a'][0] refers to a value that contains it", ValueError)

    def test_value_that_survives(self) -> None:
        shared = {"n": 1}
        for value in None, "é😀\ud800", "\\ud83d\\ude00", 10 ** 30, -0.0, math.inf, [shared, {"b": shared}], freeze({"a": [{}]}):
            self.assertEqual(json.loads(dump_exactly(value)), value)
