"""The service of the twin test. It knows nothing of Stead.

Usage: service.py PORT PATTERN OUTSIDE

GET  /habits                                    lists the habits
POST /HABIT?owner=KEY&file=&n=&tag=&new_key=    runs one on a database of the key; some of its requests, which &request= counts, may be GETs
POST /contents?owner=KEY[&pattern=]             returns what the key's databases have; with a pattern, those of an export
POST /exists?owner=KEY&file=                    returns whether the database exists
POST /unlock?owner=KEY                          closes the key's connections that keep a lock, and returns whether there were any
POST /nothing                                   touches no file"""
import json, os, stat, sys, traceback
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any
from urllib.parse import parse_qsl, urlsplit

from database import Database
from files import FILE_HABITS, tree
from habits import HABITS
from journals import JOURNAL_HABITS
from logs import LOG_HABITS
from modes import MODE_HABITS
from sessions import SESSION_HABITS

PORT, PATTERN, OUTSIDE = sys.argv[1:]
ALL_HABITS = {**HABITS, **FILE_HABITS, **JOURNAL_HABITS, **LOG_HABITS, **MODE_HABITS, **SESSION_HABITS}


def contents(d: Database) -> dict[str, Any]:
    found = {}
    for each in d.all_of_key():
        if has := each.contents():
            found[os.path.basename(each.path)] = {"mode": oct(stat.S_IMODE(os.stat(each.path).st_mode)), **has}
    return {**found, "files": tree(d)} if "/db/" in d.pattern else found


def run(action: str, query: dict[str, str]) -> Any:
    if action == "nothing":
        return None
    d = Database(query.get("pattern", PATTERN), OUTSIDE, query["owner"], int(query.get("file", 0)), int(query.get("n", 0)),
                 query.get("tag", ""), query.get("new_key", ""), int(query.get("request", 0)))
    if action == "exists":
        return os.path.exists(d.path) and os.path.getsize(d.path) > 0
    if action == "unlock":
        locked = [each for each in d.all_of_key() if each.keeps("exclusive")]
        for each in locked:
            each.release("exclusive")
        return bool(locked)
    result = contents(d) if action == "contents" else ALL_HABITS[action].run(d)
    return None if isinstance(result, Database) else result


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def do_GET(self) -> None:
        if self.path != "/habits":
            return self.do_POST()
        self.respond(200, [{**vars(habit), "run": None, "gets": list(habit.gets), "name": name} for name, habit in ALL_HABITS.items()])

    def do_POST(self) -> None:
        url = urlsplit(self.path)
        try:
            status, result = 200, run(url.path[1:], dict(parse_qsl(url.query)))
        except Exception:
            status, result = 500, traceback.format_exc(-3)
        self.respond(status, result)

    def respond(self, status: int, result: Any) -> None:
        body = json.dumps(result, default=lambda _: None).encode()
        self.send_response(status)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *args: Any) -> None:
        pass


os.umask(0o022)
os.makedirs(OUTSIDE, exist_ok=True)
if "{key}" in PATTERN:  # otherwise this process serves one key
    os.makedirs(PATTERN.partition("{key}")[0], exist_ok=True)
ThreadingHTTPServer(("127.0.0.1", int(PORT)), Handler).serve_forever()
