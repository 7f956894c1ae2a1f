"""A sign-up form: STEAD_TOKEN=... python3 form.py PORT CONTROL_URL SITE_URL [DOMAIN]

SITE_URL has {host}. DOMAIN is that of the key rule, such as example.com for host:{key}.example.com; by default localhost.
"""
import html, json, os, re, sys, unicodedata, uuid
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from string import Template
from urllib.error import HTTPError
from urllib.parse import parse_qsl, quote
from urllib.request import Request, urlopen

port, control_url, site_url, token = int(sys.argv[1]), sys.argv[2], sys.argv[3], os.environ["STEAD_TOKEN"]
domain = sys.argv[4] if len(sys.argv) > 4 else "localhost"
page = Template(Path(__file__).with_name("form.html").read_text("utf-8"))
# Unicode does not divide these letters into a plain one and an accent.
SPELLINGS = str.maketrans({"æ": "ae", "ð": "d", "đ": "d", "ħ": "h", "ı": "i", "ł": "l", "ø": "o", "œ": "oe", "þ": "th"})
KEY = re.compile("[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?")


def suggest(name: str) -> str:
    """Returns a key with every letter and digit of a name, or "" if there is none, as for a name in another script."""
    letters = "".join(c for c in unicodedata.normalize("NFKD", name).casefold() if not unicodedata.combining(c))
    key = "-".join(re.findall(r"[^\W_]+", letters.translate(SPELLINGS)))
    return key if KEY.fullmatch(key) else ""


def create(key: str, name: str, visit: str) -> str:
    """Returns the new site's host. The same visit, key and name get the same site, so a second click does no harm."""
    tenant = {"key": key, "env": ["TITLE=" + quote(name)], "limits": {"rate": "50/s"}}  # quoted, or {secret} would be a placeholder
    once = str(uuid.uuid5(uuid.NAMESPACE_URL, json.dumps([visit, key, name])))
    headers = {"Authorization": "Bearer " + token, "Content-Type": "application/json", "Idempotency-Key": once}
    with urlopen(Request(control_url + "/v1/keys/create", json.dumps(tenant).encode(), headers), timeout=60) as response:
        return json.load(response)["hosts"][0]


class Form(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        self.show(200, "", "", None, uuid.uuid4().hex)

    def do_POST(self) -> None:
        size = min(abs(int(self.headers.get("Content-Length", 0))), 4096)
        fields = dict(parse_qsl(self.rfile.read(size).decode(errors="replace"), keep_blank_values=True))
        name, visit = fields.get("name", "").strip(), fields.get("visit") or uuid.uuid4().hex
        if "key" not in fields:  # a key cannot be renamed, so the visitor sees it first
            key = suggest(name)
            return self.show(200, "" if key else "Please choose an address with letters from a to z.", name, key, visit)
        key = fields["key"].strip().lower()
        if not KEY.fullmatch(key):
            return self.show(400, "Please use 1 to 63 letters from a to z, digits, or hyphens between them.", name, key, visit)
        try:
            host = create(key, name, visit)
        except OSError as error:
            problem = error.read().decode() if isinstance(error, HTTPError) else str(error)
            if '"key_exists"' in problem:
                return self.show(409, f"The address {key}.{domain} is taken.", name, key, visit)
            self.log_message("cannot create %s: %s", key, problem)
            return self.show(503, "That has not worked. Please try again.", name, key, visit)
        self.send_response(303)
        self.send_header("Location", site_url.format(host=host))
        self.end_headers()

    def show(self, status: int, message: str, name: str, key: "str | None", visit: str) -> None:
        """Without a key, the form asks only for the name."""
        self.send_response(status)
        self.send_header("Content-Type", "text/html; charset=utf-8")
        self.send_header("Cache-Control", "no-store")  # each visitor needs a visit of their own
        self.end_headers()
        values = {"message": message, "name": name, "key": key or "", "visit": visit, "domain": domain}
        values.update({"address": "hidden disabled", "button": "Continue"} if key is None else {"address": "", "button": "Create it"})
        self.wfile.write(page.substitute({field: html.escape(value) for field, value in values.items()}).encode())


ThreadingHTTPServer(("127.0.0.1", port), Form).serve_forever()
