"""The site that each tenant gets: python3 welcome.py PORT. Its title is in the variable TITLE, percent-encoded."""
import html, os, sys
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import unquote

title = html.escape(unquote(os.environ.get("TITLE", "A site")))


class Site(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        page = f"""<!doctype html><html lang="en"><title>{title}</title><link rel="icon" href="data:,">
<meta name="viewport" content="width=device-width, initial-scale=1"><meta name="color-scheme" content="light dark">
<body style="font: 1.1rem/1.5 system-ui, sans-serif; max-width: 28rem; margin: 4rem auto; padding: 0 1rem; overflow-wrap: anywhere">
<h1>{title}</h1><p>Welcome to your own site, at {html.escape(self.headers.get("Host", ""))}.</p>""".encode()
        self.send_response(200)
        self.send_header("Content-Type", "text/html; charset=utf-8")
        self.send_header("Content-Length", str(len(page)))
        self.end_headers()
        self.wfile.write(page)


ThreadingHTTPServer(("127.0.0.1", int(sys.argv[1])), Site).serve_forever()
