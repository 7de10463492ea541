"""Sends and audits the calls of a load that `faultlab find` has generated.

The trial and the generated Locust files both use this module, so they send the same requests. Users keep
those files, so the names in them must stay. The trial runs in the command line, which must not import Locust.
"""

import base64
import contextlib
import json
import os
import random
import re
import string
import threading
import time
from collections.abc import Callable, Sequence
from typing import Any, NamedTuple
from urllib.parse import quote, urlencode
from uuid import uuid4

from faultlab.contract.audits import TIMEOUT_VARIABLE

USER_NAME = re.compile("user_?name|login", re.I)


class Id(NamedTuple):
    """A field of the latest object that the call named `source` has returned."""

    source: str
    field: str

    def __repr__(self) -> str:
        return f"Id({self.source!r}, {self.field!r})"


class Call(NamedTuple):
    """A request. Each time, {unique} and {uuid} in its values are replaced with new text.

    {unique:8} is 8 new letters, for a short field. {account} is the user name with which the load signed up.
    With braces, a placeholder such as {password} is not masked as a secret in stored runs.
    """

    name: str  # The method and the path.
    ids: Sequence[Any] = ()  # The values of the path's parameters.
    params: Any = None
    json: Any = None
    data: Any = None
    headers: Any = None
    audit: "Call | None" = None  # Reads what this call has created.
    shows: str = ""  # The text that the audit expects in the response.
    is_action: bool = False  # Whether a POST may change the objects whose ids it gets.


class Login(NamedTuple):
    """A sign-up and usually a login, and the header that carries the token after its prefix."""

    calls: Sequence[Call]
    header: str
    prefix: str
    is_basic: bool


def flatten(body: Any, prefix: str = "") -> dict[str, Any]:
    """Returns the possible ids in a JSON value, by names such as `owner.id`. Lists give their first item."""
    if isinstance(body, list):
        return flatten(body[0], f"{prefix}0.") if body else {}
    if not isinstance(body, dict):
        return {prefix[:-1] or "id": body} if type(body) in (str, int) and str(body).strip(".") else {}
    fields = {}
    for name, value in body.items():
        fields.update(flatten(value, f"{prefix}{name}."))
    return fields


def read_fields(response: Any) -> dict[str, Any]:
    """Returns the fields of a response's JSON, or else the id at the end of its Location header."""
    try:
        fields = flatten(response.json())
    except (ValueError, RecursionError):
        fields = {}
    return fields or flatten(response.headers.get("Location", "").rstrip("/").rpartition("/")[2])


def format_value(value: Any) -> str:
    """Returns a value as it is written in a path, a query or a form, such as `true` for True."""
    return value if isinstance(value, str) else json.dumps(value, default=str).strip('"')


def encode_form(fields: Any) -> str:
    """Returns a query or a form's body. A list repeats its name, None is left out, and text is kept."""
    if isinstance(fields, str):
        return fields
    pairs = []
    for name, value in fields.items() if isinstance(fields, dict) else fields:
        items = value if isinstance(value, list | tuple) else [value]
        pairs += [(name, format_value(item)) for item in items if item is not None]
    return urlencode(pairs)


def encode_body(value: Any, form: Any) -> tuple[bytes | None, dict[str, str]]:
    """Returns the body with a form, or else with a JSON value, and the header that states its type."""
    if isinstance(form, str | bytes):
        return form.encode() if isinstance(form, str) else form, {}
    if form:
        return encode_form(form).encode(), {"Content-Type": "application/x-www-form-urlencoded"}
    if value is not None:
        return json.dumps(value).encode(), {"Content-Type": "application/json"}
    return None, {}


def _draw_letters(seed: str, count: int) -> str:
    """Returns random lowercase letters, which are the same for the same seed."""
    return "".join(random.Random(seed).choices(string.ascii_lowercase, k=count))


class Client:
    """One user of the API, who remembers the ids in its responses."""

    def __init__(self, request: Callable[..., Any], calls: Sequence[Call], headers: dict[str, str]) -> None:
        self.request = request
        self.calls = calls
        self.headers = headers
        self._given_headers = dict(headers)
        self.objects: dict[str, dict[str, Any]] = {}
        self.acknowledged: list[tuple[str, str, str]] = []  # The create's name, a path, and its text.
        self.name = f"fl{uuid4().hex[:10]}"
        self.password = f"Aa1!{uuid4().hex[:16]}"
        self.account = self.name

    def fork(self) -> "Client":
        """Returns a client with the same credential, which knows no objects yet."""
        client = Client(self.request, self.calls, self.headers)
        client.account = self.account
        return client

    def fill(self, value: Any, unique: str) -> Any:
        """Replaces the placeholders in a value. Raises LookupError if an id cannot be obtained."""
        if isinstance(value, Id):
            if value.field not in self.objects.get(value.source, {}):
                self.send({call.name: call for call in self.calls}[value.source])
            return self.objects[value.source][value.field]
        if isinstance(value, dict):
            return {name: self.fill(item, unique) for name, item in value.items()}
        if isinstance(value, list):
            return [self.fill(item, unique) for item in value]
        if isinstance(value, str):
            value = value.replace("{unique}", unique).replace("{uuid}", str(uuid4()))
            value = re.sub(r"\{unique:(\d{1,3})\}", lambda match: _draw_letters(unique, int(match[1])), value)
            return value.replace("{password}", self.password).replace("{account}", self.account)
        return value

    def send(self, call: Call, unique: str = "") -> Any:
        """Sends a call, after those whose ids it lacks, and returns the response. Raises LookupError."""
        method, route = call.name.split()
        unique = unique or f"fl{uuid4().hex[:10]}"
        # An update may rename its object, so it gets a new one that no other call and no audit uses.
        owner = self.fork() if method in ("PUT", "PATCH") or call.is_action else self
        ids = owner.fill(list(call.ids), unique)
        # The trial's httpx and the load's requests would each encode the values in their own way.
        params, value, form = owner.fill([call.params, call.json, call.data], unique)
        target = build_path(call, ids) + (f"?{encode_form(params)}" if params else "")
        body, headers = encode_body(value, form)
        headers |= self.fill(call.headers or {}, unique) | self.headers
        # Names ignore case, and httpx would send both spellings. The user's header comes last, and so wins.
        by_name = {name.lower(): (name, text) for name, text in headers.items()}
        headers = dict(by_name.values())
        response = self.request(method, target, name=route, headers=headers, data=body)
        if 200 <= response.status_code < 300:
            fields = read_fields(response) | {f"path:{index}": value for index, value in enumerate(ids)}
            self.objects[call.name] = fields | {"{unique}": unique}
            if call.audit:
                path = build_path(call.audit, [fields[field] for _, field in call.audit.ids])
                self.acknowledged.append((call.name, path, self.fill(call.shows, unique)))
        return response

    def send_any(self, calls: Sequence[Call]) -> None:
        """Sends a random one of the calls, unless there is none or it lacks an id. Files of 0.5.0 use it."""
        # An id is missing if a list is empty, or after a failed request, which Locust has recorded.
        with contextlib.suppress(LookupError):
            self.send(random.choice(calls))

    def log_in(self, login: Login) -> bool:
        """Signs up once, logs in, and adds the credential to the headers. Returns whether it got one."""
        calls, header, prefix, is_basic = login
        self.headers = dict(self._given_headers)
        self.account = self.fill(find_user_name(calls[0]), self.name)
        if len(calls) == 1 or calls[0].name not in self.objects:
            response = self.send(calls[0], self.name)
        if is_basic:
            credential = base64.b64encode(f"{self.account}:{self.password}".encode()).decode()
            self.headers["Authorization"] = f"Basic {credential}"
        for call in calls[1:]:
            response = self.send(call, self.name)
        if not 200 <= response.status_code < 300:
            return False
        for field, value in read_fields(response).items():
            if re.fullmatch(r"(.*\.)?((access|auth)_?token|token|access|jwt|(api_?)?key)", field, re.I):
                self.headers[header] = f"{prefix}{value}"
        if response.cookies:
            self.headers["Cookie"] = "; ".join(map("=".join, response.cookies.items()))
        return self.headers != self._given_headers


def find_user_name(sign_up: Call) -> str:
    """Returns the value, with its placeholders, that a sign-up sends as the user's name."""
    for fields in (sign_up.json, sign_up.data):
        if isinstance(fields, dict):
            for name, value in fields.items():
                if USER_NAME.fullmatch(name):
                    return str(value)
    return "{unique}"


def build_path(call: Call, ids: Sequence[Any]) -> str:
    """Returns the call's path with the ids in place of its parameters."""
    values = iter(ids)
    return re.sub(r"\{.*?\}", lambda _: quote(format_value(next(values)), safe=""), call.name.split()[1])


class Api:
    """What the users of a load share: the calls, the credential, and the acknowledged creates."""

    def __init__(self, calls: Sequence[Call], headers: dict[str, str], login: Login | None = None) -> None:
        self.calls = calls
        self.headers = headers
        self.acknowledged: list[tuple[str, str, str]] = []
        self._login = login
        self._login_lock = threading.Lock()
        self._account: Client | None = None

    def connect(self, session: Any, timeout_s: float) -> Client:
        """Returns a client that sends through a Locust user's session, and logs in again after a 401."""

        def request(method: str, path: str, **options: Any) -> Any:
            response = session.request(method, path, timeout=timeout_s, allow_redirects=False, **options)
            if response.status_code == 401:
                self.log_in(session.base_url)
            return response

        client = Client(request, self.calls, self.headers)
        client.acknowledged = self.acknowledged
        client.account = (self._account or client).account
        return client

    def log_in(self, host: str) -> None:
        """Renews the credential, outside Locust's statistics. After a failure, the next 401 tries again."""
        import requests

        def request(method: str, path: str, **options: Any) -> Any:
            del options["name"]
            return requests.request(method, host + path, timeout=20, allow_redirects=False, **options)

        if self._login and not self._login_lock.locked():
            self._account = self._account or Client(request, [], dict(self.headers))
            with self._login_lock, contextlib.suppress(requests.RequestException):
                if self._account.log_in(self._login):
                    self.headers.update(self._account.headers)

    def find_lost(self, host: str) -> list[str]:
        """Returns the paths of the acknowledged creates that are still gone when `auditTimeout` ends.

        If that cannot be decided, it raises RuntimeError or the error of a request without a response.
        """
        import requests
        from gevent.pool import Pool

        deadline = time.monotonic() + float(os.environ.get(TIMEOUT_VARIABLE, "30"))
        unread = set(self.acknowledged)
        lost: set[tuple[str, str, str]] = set()
        errors: dict[str, Exception] = {}
        late_arrivals: list[float] = []
        session = requests.Session()

        def read(create: tuple[str, str, str]) -> None:
            _, path, text = create
            if time.monotonic() > deadline + 4:  # The lab cuts an audit off soon after its deadline.
                return
            try:
                response = session.get(host + path, headers=self.headers, timeout=5, allow_redirects=False)
            except requests.RequestException as error:
                errors[path] = error
                return
            errors.pop(path, None)
            # The service may rewrite the text. But the text of another create means that its id was reused.
            has_id = path.rstrip("/").split("/")[-1] in map(str, read_fields(response).values())
            is_rewritten = has_id and not re.search("fl[0-9a-f]{10}", response.text)
            if 200 <= response.status_code < 300 and (text in response.text or is_rewritten):
                unread.remove(create)
                if create in lost:
                    lost.remove(create)
                    late_arrivals.append(time.monotonic())
            elif response.status_code in (200, 404, 410):
                lost.add(create)

        Pool(8).map(read, list(unread))
        while unread and time.monotonic() < deadline:  # A worker may still be storing them.
            time.sleep(0.5)
            Pool(8).map(read, list(unread))
        if errors:  # The lab sees only the errors that reach the Locust file.
            raise errors[min(errors)]
        if lost and late_arrivals and late_arrivals[-1] > deadline - 5:
            raise RuntimeError("objects were still arriving: raise auditTimeout")
        if unread and not lost:
            raise RuntimeError(f"{len(unread)} objects could not be checked, such as {min(unread)[1]}")
        return sorted(path for _, path, _ in lost)
