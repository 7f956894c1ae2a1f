"""A sign-up form: STEAD_TOKEN=... python3 form.py PORT CONTROL_URL SITE_URL, where SITE_URL has {host}."""
import html, json, os, re, sys, unicodedata, uuid
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from string import Template
from urllib.error import HTTPError
from urllib.parse import parse_qsl, quote
from urllib.request import Request, urlopen

port, control_url, site_url, token = int(sys.argv[1]), sys.argv[2], sys.argv[3], os.environ["STEAD_TOKEN"]
page = Template(Path(__file__).with_name("form.html").read_text("utf-8"))


def create(key: str, name: str, visit: str) -> str:
    """Returns the new site's host. The same visit and name get the same site, so a second click does no harm."""
    tenant = {"key": key, "env": ["TITLE=" + quote(name)], "limits": {"rate": "50/s"}}  # quoted, or {secret} would be a placeholder
    once = str(uuid.uuid5(uuid.NAMESPACE_URL, visit + name))
    headers = {"Authorization": "Bearer " + token, "Content-Type": "application/json", "Idempotency-Key": once}
    with urlopen(Request(control_url + "/v1/keys/create", json.dumps(tenant).encode(), headers), timeout=60) as response:
        return json.load(response)["hosts"][0]


class Form(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        self.show(200, "", "", uuid.uuid4().hex)

    def do_POST(self) -> None:
        size = min(abs(int(self.headers.get("Content-Length", 0))), 4096)
        fields = dict(parse_qsl(self.rfile.read(size).decode(errors="replace")))
        name, visit = fields.get("name", "").strip(), fields.get("visit") or uuid.uuid4().hex
        plain = unicodedata.normalize("NFKD", name.casefold()).encode("ascii", "ignore").decode()  # without accents
        key = "-".join(re.findall("[a-z0-9]+", plain))
        if not 0 < len(key) <= 63:
            return self.show(400, "Please use 1 to 63 letters from a to z, or digits.", name, visit)
        try:
            host = create(key, name, visit)
        except OSError as error:
            problem = error.read().decode() if isinstance(error, HTTPError) else str(error)
            if '"key_exists"' in problem:
                return self.show(409, f"The address for {name} is taken.", name, visit)
            self.log_message("cannot create %s: %s", key, problem)
            return self.show(503, "That has not worked. Please try again.", name, visit)
        self.send_response(303)
        self.send_header("Location", site_url.format(host=host))
        self.end_headers()

    def show(self, status: int, message: str, name: str, visit: str) -> None:
        self.send_response(status)
        self.send_header("Content-Type", "text/html; charset=utf-8")
        self.send_header("Cache-Control", "no-store")  # each visitor needs a visit of their own
        self.end_headers()
        self.wfile.write(page.substitute(message=html.escape(message), name=html.escape(name), visit=html.escape(visit)).encode())


ThreadingHTTPServer(("127.0.0.1", port), Form).serve_forever()
