from __future__ import annotations

import asyncio
import os
import types
import unittest
from datetime import datetime, timedelta, timezone
from typing import Any

import stead

from .case import Test


class TestAlarms(Test):
    def test_kinds_of_requests(self) -> None:
        headers = {"Stead-Key": "a%20b"}
        fields = [(b"host", b"x"), (b"stead-key", b"a%20b")]
        for request in (headers, types.SimpleNamespace(headers=headers), {"HTTP_STEAD_KEY": "a%20b"}, {"type": "http", "headers": fields}):
            with self.subTest(request=request):
                stead.schedule(request, "seat 7/b", "/expire")
                self.assertEqual(list(self.sidecar.alarms), ["a%20b /alarms/seat%207%2Fb"])
                self.assertTrue(stead.unschedule(request, "seat 7/b"))
                self.assertFalse(stead.unschedule(request, "seat 7/b"))

    def test_fields(self) -> None:
        def check(want: dict[str, Any], **options: Any) -> None:
            stead.schedule(self.request(), "x", "/expire", **options)
            got = self.sidecar.alarms["acme /alarms/x"]
            defaults = {"in": 0, "method": "POST", "headers": {}, "attempts": 0, "data": ""}
            self.assertEqual({name: value for name, value in got.items() if value != defaults.get(name)}, {"path": "/expire", **want})

        check({})
        check({"in": 1.5}, after=1.5)
        check({"in": 120}, after=timedelta(minutes=2))
        check({"method": "DELETE", "attempts": 3, "headers": {"X-A": "b"}}, method="DELETE", attempts=3, headers={"X-A": "b"})
        check({"every": 120}, every=timedelta(minutes=2))
        check({"cron": "@daily", "time_zone": "Asia/Tokyo"}, cron="@daily", time_zone="Asia/Tokyo")
        check({"body": "über"}, body="über")
        check({"data": "/wA="}, body=b"\xff\x00")
        check({"body": "[1]", "headers": {"Content-Type": "application/json"}}, json=[1])
        check({"body": "0", "headers": {"Content-Type": "application/x"}}, json=0, headers={"Content-Type": "application/x"})
        at = datetime(2030, 1, 2, 3, 4, 5, tzinfo=timezone.utc)
        for time in (at, at.astimezone().replace(tzinfo=None)):  # without a time zone, it is the local one
            stead.schedule(self.request(), "x", "/expire", at=time)
            self.assertEqual(datetime.fromisoformat(self.sidecar.alarms["acme /alarms/x"]["at"]), at)

    def test_async(self) -> None:
        async def handle() -> bool:
            await stead.aschedule(self.request(), "x", "/expire", after=900)
            self.assertEqual(self.sidecar.alarms["acme /alarms/x"]["in"], 900)
            return await stead.aunschedule(self.request(), "x")

        self.assertTrue(asyncio.run(handle()))

    def test_within_a_state(self) -> None:
        def app(environ: dict[str, Any], start_response: Any) -> list[bytes]:
            environ["stead.state"].value["seat"] = "reserved"
            stead.schedule(environ, "x", "/expire")
            start_response("200 OK", [])
            return [b"reserved"]

        self.assertEqual(self.wsgi(stead.WSGI(app)), ("200 OK", b"reserved"))
        self.assertEqual((self.sidecar.text, len(self.sidecar.alarms)), ('{"seat":"reserved"}', 1))

    def test_errors(self) -> None:
        with self.assertRaisesRegex(stead.Refused, r"refused the alarm: path must begin with a slash \(invalid\)"):
            stead.schedule(self.request(), "x", "expire")
        with self.assertRaisesRegex(LookupError, "no sharding key"):
            stead.schedule({}, "x", "/expire")
        del os.environ["STEAD_SIDECAR"]
        for call in (lambda: stead.schedule({}, "x", "/expire"), lambda: stead.unschedule({}, "x")):
            with self.assertRaisesRegex(RuntimeError, "STEAD_SIDECAR is not set"):
                call()


if __name__ == "__main__":
    unittest.main()
