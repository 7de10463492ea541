"""A small site with sessions, CSRF tokens and forms, which the tests serve on loopback."""

import contextlib
import threading
from http.cookies import SimpleCookie
from urllib.parse import parse_qsl
from uuid import uuid4
from wsgiref.simple_server import WSGIRequestHandler, make_server

import httpx

CREDENTIALS = '<input type="email" name="email"><input type=password name="password">'
ENTRY = """<input name="title"><textarea name="text"></textarea>
<input type="checkbox" name="spam"><select name="mood"><option value="">Choose<option>glad</select>
<button>Save</button><button name="x">No</button>"""


class Guestbook:
    """A WSGI application that accepts only `host`. `pages` has fixed texts, or statuses with texts."""

    def __init__(self, host="localhost:8000"):
        self.host = host
        self.requests = []
        self.entries = []
        self.accounts = []
        self.sessions = {}
        self.tokens = set()
        self.pages = {
            "/": '<a href="/about">',
            "/about": '<a href="/signup"><a href="/login"><a href="/book">',
        }
        self.posts = {}
        """Fixed responses to POSTs, by path."""
        self.accepts_sign_ups = True

    def list_posts(self):
        return {request for request in self.requests if request.startswith("POST")}

    def __call__(self, environ, start_response):
        method, path = environ["REQUEST_METHOD"], environ["PATH_INFO"]
        self.requests.append(f"{method} {path}")
        self.body = environ["wsgi.input"].read(int(environ.get("CONTENT_LENGTH") or 0))
        cookie = SimpleCookie(environ.get("HTTP_COOKIE", "")).get("visitor")
        visitor = cookie.value if cookie else uuid4().hex
        fields = dict(parse_qsl(self.body.decode("latin-1")))
        if environ["HTTP_HOST"] != self.host:
            status, text = 400, ""
        elif method == "GET":
            status, text = self.get(path, visitor)
        elif path in self.posts:
            status, text = self.posts[path]
        elif (visitor, fields.pop("csrf_token", "")) in self.tokens:
            status, text = self.post(path, visitor, fields)
        else:
            status, text = 403, ""
        attributes = "Domain=localhost; Secure; Expires=Fri, 01 Jan 2100 00:00:00 GMT"
        headers = [
            ("Set-Cookie", f"theme=dark; {attributes}"),
            ("Set-Cookie", f"visitor={visitor}; {attributes}"),
        ]
        if status == 302:
            headers.append(("Location", f"http://{self.host}{text}"))
        start_response(f"{status} Status", headers)
        return [text.encode()]

    def build_form(self, visitor, fields):
        token = f"canary{uuid4().hex}"
        self.tokens.add((visitor, token))
        return f'<form method="post"><input type="hidden" name="csrf_token" value="{token}">{fields}</form>'

    def get(self, path, visitor):
        if path in self.pages:
            page = self.pages[path]
            return page if isinstance(page, tuple) else (200, page)
        if path in ("/signup", "/login"):
            return 200, self.build_form(visitor, CREDENTIALS)
        if path == "/book" and visitor in self.sessions:
            links = f'<a href="/logout"><a href="/users/{self.sessions[visitor]}">'
            return 200, links + self.build_form(visitor, ENTRY)
        if path == "/book":
            return 302, "/login?next=/book"
        return (200, "An account") if path.startswith("/users/") else (404, "")

    def post(self, path, visitor, fields):
        if path == "/signup" and self.accepts_sign_ups:
            self.accounts.append(fields)
            return 302, "/login"
        if path == "/login" and fields in self.accounts:
            self.sessions[visitor] = len(self.accounts)
            return 302, "/book"
        if path == "/book":
            self.entries.append(fields)
            return 302, "/book"
        return self.get(path, visitor)


class QuietHandler(WSGIRequestHandler):
    def log_message(self, *_):
        pass


@contextlib.contextmanager
def serve(site):
    """Serves the site on loopback, and yields a client that sends its host's name."""
    with make_server("127.0.0.1", 0, site, handler_class=QuietHandler) as server:
        threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
        address = f"http://127.0.0.1:{server.server_port}"
        try:
            with httpx.Client(
                base_url=address, headers={"Host": site.host}, trust_env=False, verify=False
            ) as client:
                yield client
        finally:
            server.shutdown()
