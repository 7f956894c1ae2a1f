"""The steps in Django: python3 withdjango.py PORT"""
from __future__ import annotations

from typing import Any

from django.conf import settings
from django.core.wsgi import get_wsgi_application
from django.http import Http404, HttpResponse, StreamingHttpResponse
from django.urls import path

from steps import Handled, Steps, serve_wsgi


class Redirect(Exception):
    """Errors turns it into the status 303."""


class Errors:
    """A middleware with the program's error handler."""

    def __init__(self, get_response: Any) -> None:
        self.get_response = get_response

    def __call__(self, request: Any) -> Any:
        return self.get_response(request)

    def process_exception(self, _request: Any, error: Exception) -> Any:
        status = {Handled: 422, Redirect: 303}.get(type(error))
        return HttpResponse(status=status) if status else None


def fail(status: int) -> None:
    raise Http404() if status >= 400 else Redirect()


def handler404(_request: Any, exception: Exception) -> Any:
    return HttpResponse(status=409)  # Django has no exception for this status


def handle(request: Any, _path: str) -> Any:
    steps = Steps(request.META["stead.state"], request.path, fail)
    return StreamingHttpResponse(steps.stream()) if steps.is_streamed else HttpResponse(steps.run(), status=steps.status)


urlpatterns = [path("", lambda _request: HttpResponse("no key")), path("<path:_path>", handle)]
settings.configure(ROOT_URLCONF=__name__, ALLOWED_HOSTS=["*"], SECRET_KEY="test", MIDDLEWARE=[__name__ + ".Errors"],
                   LOGGING_CONFIG=None)
serve_wsgi(get_wsgi_application())
