"""The steps in Flask: python3 withflask.py PORT"""
from __future__ import annotations

from typing import Any

import flask

from steps import Handled, Steps, serve_wsgi

app = flask.Flask(__name__)
app.add_url_rule("/", "keyless", lambda: "no key")
app.register_error_handler(Handled, lambda _error: ("handled", 422))


def fail(status: int) -> None:
    flask.abort(status if status >= 400 else flask.redirect("/", status))


@app.route("/<path:_path>", methods=["GET", "POST"])
def handle(_path: str) -> Any:
    steps = Steps(flask.request.environ["stead.state"], flask.request.path, fail)
    return steps.stream() if steps.is_streamed else steps.run(), steps.status


serve_wsgi(app.wsgi_app)
