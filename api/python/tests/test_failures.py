"""A request that fails leaves the state as it was, and the key's next request is served."""
from __future__ import annotations

import asyncio
import datetime
import importlib.util
import logging
import os
import threading
import types
import unittest
import warnings
from typing import Any, Callable, Iterable
from wsgiref.util import setup_testing_defaults

import stead

from .case import Test

START = {"type": "http.response.start", "status": 200, "headers": []}


def transfer(accounts: Any) -> None:
    accounts["a"] -= 30
    raise RuntimeError("before b has got it")


def put_date(accounts: Any) -> None:
    accounts["when"] = datetime.date.today()


def put_tuple(accounts: Any) -> None:
    accounts["a"] = (100,)


def put_cycle(accounts: Any) -> None:
    accounts["all"] = accounts


def wsgi_app(change: Callable[[Any], Any], status: str = "200 OK") -> Any:
    def app(environ: Any, start_response: Any) -> Iterable[bytes]:
        change(environ["stead.state"].value)
        start_response(status, [])
        return [repr(environ["stead.state"].value).encode()]
    return stead.WSGI(app)


def asgi_app(change: Callable[[Any], Any]) -> Any:
    async def app(scope: Any, _receive: Any, send: Any) -> None:
        change(scope["stead.state"].value)
        await send(START)
        await send({"type": "http.response.body"})
    return stead.ASGI(app)


class TestFailures(Test):
    def setUp(self) -> None:
        super().setUp()
        self.sidecar.text = '{"a":100}'

    def assert_unchanged(self) -> None:
        self.assertEqual(self.wsgi(wsgi_app(len)), ("200 OK", b"{'a': 100}"))
        self.assertEqual(self.sidecar.text, '{"a":100}')

    def test_every_way_to_a_state(self) -> None:
        def awaiting(change: Any) -> None:
            async def handle(_request: Any, value: Any) -> None:
                change(value)
            asyncio.run(stead.stateful(handle)(self.request()))

        def opening(change: Any) -> None:
            state = stead.open(self.sidecar.headers())
            try:
                change(state.value)
            except RuntimeError:
                state.undo()
                raise
            state.save()

        ways = {
            "WSGI": lambda change: self.wsgi(wsgi_app(change)), "WSGI, HEAD": lambda change: self.wsgi(wsgi_app(change), "HEAD"),
            "ASGI": lambda change: self.asgi(asgi_app(change)), "async function": awaiting, "open": opening,
            "function": lambda change: stead.stateful(lambda _request, value: change(value))(self.request()),
        }
        for name, way in ways.items():
            for change, error in (transfer, RuntimeError), (put_date, TypeError), (put_tuple, TypeError), (put_cycle, ValueError):
                with self.subTest(name, change=change.__name__):
                    self.assertRaises(error, way, change)
                    self.assert_unchanged()

    def test_records(self) -> None:
        self.sidecar.text = '\n"kept"'
        log = stead.Records(list.append, [])

        def app(environ: Any, _start_response: Any) -> Any:
            environ["stead.state"].add("half")
            raise RuntimeError

        self.assertRaises(RuntimeError, self.wsgi, stead.WSGI(app, log))
        self.assertEqual(log.open(self.sidecar.headers()).value, ["kept"])

    def test_exception_without_a_change_costs_nothing(self) -> None:
        state = stead.open(self.sidecar.headers())
        self.assertRaises(KeyError, self.wsgi, wsgi_app(lambda value: value["none"]))
        self.assertIs(stead.open(self.sidecar.headers()), state)

    def test_error_status_without_an_exception_keeps_the_change(self) -> None:
        self.wsgi(wsgi_app(lambda value: value.update(failures=1), "500 Error"))
        self.assertEqual(self.sidecar.text, '{"a":100,"failures":1}')

    def test_thread_that_waits_gets_the_next_state(self) -> None:
        seen: list[Any] = []
        request, reading = self.request(), stead.stateful(lambda _request, value: seen.append(dict(value)))
        thread = threading.Thread(target=reading, args=(request,))
        self.assertRaises(RuntimeError, self.wsgi, wsgi_app(lambda value: (thread.start(), transfer(value))))
        thread.join()
        self.assertEqual(seen, [{"a": 100}])

    def test_other_request_does_not_report_success(self) -> None:
        sent: list[Any] = []

        async def keep(message: Any) -> None:
            sent.append(message)

        async def app(scope: Any, _receive: Any, send: Any) -> None:
            scope["stead.state"].value["b"] = 1
            await asyncio.gather(asgi_app(transfer)(self.scope(), None, keep), return_exceptions=True)
            await send(START)
            await send({"type": "http.response.body"})

        asyncio.run(stead.ASGI(app)(self.scope(), None, keep))
        self.assertEqual(sent[0]["headers"], [(b"stead-state", b"0")])
        self.assert_unchanged()

    def test_error_page_before_the_exception(self) -> None:
        async def app(scope: Any, _receive: Any, send: Any) -> None:  # as Starlette does
            try:
                transfer(scope["stead.state"].value)
            except RuntimeError:
                await send({**START, "status": 500})
                await send({"type": "http.response.body"})
                raise

        self.assertRaises(RuntimeError, self.asgi, stead.ASGI(app))
        self.assert_unchanged()

    def test_without_sidecar(self) -> None:
        del os.environ["STEAD_SIDECAR"]
        self.sidecar.text = ""
        with warnings.catch_warnings():
            warnings.simplefilter("ignore")
            self.wsgi(wsgi_app(lambda value: value.update(a=100)))
            self.assertRaises(RuntimeError, self.wsgi, wsgi_app(transfer))
            self.assert_unchanged()

    def test_failure_without_a_change_leaves_another_save_alone(self) -> None:
        async def save_beside_a_failure() -> None:
            state = stead.open(self.sidecar.headers())
            state.value["b"] = 1
            with state._storing:  # as if an earlier change were being replicated
                saving = asyncio.ensure_future(state.asave())
                await asyncio.sleep(0)
                state.undo()
            await saving

        asyncio.run(save_beside_a_failure())
        self.assertEqual(self.sidecar.text, '{"a":100,"b":1}')

    def test_save_names_the_size(self) -> None:
        state = stead.open(self.sidecar.headers())
        state.value = "x" * 17_000_000
        self.assertRaisesRegex(stead.Refused, "17000002 bytes", state.save)
        self.assert_unchanged()

    def check_framework(self, app: Any, status: str = "500", path: str = "/") -> None:
        def complete(environ: Any, start_response: Any) -> Any:
            environ["PATH_INFO"] = path
            setup_testing_defaults(environ)
            return stead.WSGI(app)(environ, start_response)

        logging.disable()
        self.addCleanup(logging.disable, logging.NOTSET)
        self.assertEqual(self.wsgi(complete)[0][:3], status)
        self.assert_unchanged()

    @unittest.skipUnless(importlib.util.find_spec("flask"), "Flask is not installed")
    def test_flask(self) -> None:
        import flask
        app = flask.Flask(__name__)
        app.add_url_rule("/", "transfer", lambda: transfer(flask.request.environ["stead.state"].value))
        self.check_framework(app.wsgi_app)

        app = flask.Flask(__name__)
        app.before_request(lambda: transfer(flask.request.environ["stead.state"].value))
        vars(app)["handle_user_exception"] = lambda _error: ("", 400)  # as extensions do
        self.check_framework(app.wsgi_app, "400")

    @unittest.skipUnless(importlib.util.find_spec("rest_framework"), "Django REST framework is not installed")
    def test_django(self) -> None:
        from django.conf import settings
        from django.core.wsgi import get_wsgi_application
        from django.urls import path

        def rest(request: Any) -> Any:
            from rest_framework.decorators import api_view  # a project imports it with its views, in the first request
            from rest_framework.exceptions import ValidationError

            @api_view()
            def refuse(request: Any) -> None:
                request.META["stead.state"].value["a"] -= 30
                raise ValidationError()
            return refuse(request)

        urls: Any = types.ModuleType("urls")
        urls.urlpatterns = [path("", lambda request: transfer(request.META["stead.state"].value)), path("rest", rest)]
        settings.configure(ROOT_URLCONF=urls, ALLOWED_HOSTS=["*"], SECRET_KEY="test",
                           INSTALLED_APPS=["django.contrib.auth", "django.contrib.contenttypes"])
        self.check_framework(get_wsgi_application())
        self.check_framework(get_wsgi_application(), "400", "/rest")
