"""A small API for notes, with its document, which the tests serve on loopback."""

import contextlib
import json
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import httpx

from faultlab_search.openapi.service import Service
from faultlab_search.openapi.trial import Trial

TEXT = {"type": "string"}
ID = {"parameters": [{"name": "note_id", "in": "path", "required": True, "example": 1}]}


def taking(**properties):
    """Returns an operation whose JSON body requires these fields."""
    schema = {"type": "object", "required": list(properties), "properties": properties}
    return {"requestBody": {"content": {"application/json": {"schema": schema}}}}


class Notes:
    """The API's state. `answers` overrides responses by method and path, as (status, body, headers)."""

    def __init__(self, *, needs_login=False):
        self.notes = {"1": {"id": 1, "title": "somebody's"}}
        self.accounts = []
        self.requests = []
        self.answers = {}
        self.needs_login = needs_login
        self.next_id = 2
        self.loses_notes = False
        self.release = threading.Event()
        """Requests for /hang wait for this, and get no response."""
        self.paths = {
            "/notes": {"get": {}, "post": taking(title=TEXT)},
            "/notes/{note_id}": {**ID, "get": {}, "put": taking(title=TEXT), "delete": {}},
            "/notes/{note_id}/comments": {**ID, "post": taking(text=TEXT)},
        }
        if needs_login:
            for path in ("/signup", "/login"):
                self.paths[path] = {"post": taking(email=TEXT, password=TEXT)}
        scheme = {"type": "apiKey", "in": "header", "name": "Authorization"}
        self.document = {
            "openapi": "3.1.0",
            "paths": self.paths,
            "components": {"securitySchemes": {"key": scheme}},
        }

    def list_writes(self):
        return [request for request in self.requests if not request.startswith("GET")]

    def answer(self, method, path, body, credential):
        self.requests.append(f"{method} {path}")
        if fixed := self.answers.get(f"{method} {path}"):
            return fixed
        tokens = [f"Token {account['email']}" for account in self.accounts]
        match method, *path.split("/")[1:]:
            case "GET", "openapi.json":
                return 200, self.document
            case "POST", "signup":
                self.accounts.append(body)
                return 201, {}
            case "POST", "login" if body in self.accounts:
                return 200, {"user": {"token": body["email"]}}
            case _ if self.needs_login and credential not in tokens:
                return 401, {}
            case "GET", "notes":
                return 200, {"items": list(self.notes.values())}
            case "POST", "notes":
                return self.create(body)
            case "GET", "notes", key:
                return self.read(key)
            case "PUT", "notes", key if key in self.notes:
                self.notes[key].update(body)
                return 200, {}
            case "POST", "notes", key, "comments" if key in self.notes:
                return 201, {}
        return 404, {}

    def create(self, body):
        note = {"id": self.next_id, **body}
        self.next_id += 1
        if not self.loses_notes:
            self.notes[str(note["id"])] = note
        return 201, note

    def read(self, key):
        return (200, self.notes[key]) if key in self.notes else (404, {})


@contextlib.contextmanager
def serve(api):
    """Serves the API on loopback, and yields a client for it."""
    lock = threading.Lock()

    class Handler(BaseHTTPRequestHandler):
        def respond(self):
            body = json.loads(self.rfile.read(int(self.headers.get("Content-Length", 0))) or "{}")
            if self.path == "/hang":
                api.requests.append("GET /hang")
                api.release.wait()
                return
            with lock:
                status, content, *headers = api.answer(
                    self.command, self.path, body, self.headers["Authorization"] or self.headers["Cookie"]
                )
            self.send_response_only(status)
            for header in headers:
                self.send_header(*header)
            self.end_headers()
            self.wfile.write((content if isinstance(content, str) else json.dumps(content)).encode())

        do_GET = do_POST = do_PUT = do_DELETE = respond

    with ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
        try:
            with httpx.Client(
                base_url=f"http://127.0.0.1:{server.server_port}", trust_env=False, verify=False
            ) as client:
                yield client
        finally:
            api.release.set()
            server.shutdown()


def run_trial(api, *, allows_writes=True, headers=None, **options):
    with serve(api) as client:
        service = Service(client, {})
        trial = Trial(service.find_document(), headers or {}, allows_writes=allows_writes, **options)
        trial.run(service)
    return trial
