"""Sends the calls of a load that `faultlab find` has generated.

The trial and the generated Locust files both use this module, so they send the same requests. Users keep
those files, so the names in them must stay. The trial runs in the command line, which must not import Locust.
"""

import base64
import contextlib
import json
import random
import re
import string
import threading
from collections import Counter
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, NamedTuple
from urllib.parse import quote, urlencode
from uuid import uuid4

from faultlab.load.api_audit import Create, CreateAudit, State, count_listings, read_fields, read_values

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
    audit: Call | None = None  # Reads what this call has created.
    shows: str = ""  # The text by which the audit recognizes the object, or {id} if only its id does.
    is_action: bool = False  # Whether a POST may change the objects whose ids it gets.
    pending: Mapping[str, Any] = {}  # See `FileClient`.
    listed_by: str = ""  # The read, with the same ids, that lists each new object once.
    states: Sequence[Mapping[str, Any]] = ()  # Those of the object's job without faults. The last is its end.


class Login(NamedTuple):
    """A sign-up and usually a login, and the header that carries the token after its prefix."""

    calls: Sequence[Call]
    header: str
    prefix: str
    is_basic: bool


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
        self.acknowledged: list[Create] = []
        self.listed: dict[str, set[str]] = {}
        self.listings: dict[str, Counter[str]] = {}
        self.name = f"fl{uuid4().hex[:10]}"
        self.password = f"Aa1!{uuid4().hex[:16]}"
        self.account = self.name

    def fork(self) -> Client:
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
            # A list that has only the newest objects shows each of them for a moment.
            if method == "GET" and (path := build_path(call, ids)) in self.listed:
                with contextlib.suppress(ValueError, RecursionError):
                    counts = self.listings.setdefault(path, Counter())
                    counts |= count_listings(response.json())
            if call.listed_by:
                self.listed.setdefault(build_path(Call(call.listed_by), ids), set()).add(unique)
            if call.audit:
                shows = self.fill(call.shows, unique)
                create = Create(call.name, (target, body), response.status_code, shows, call.states)
                with contextlib.suppress(KeyError):
                    create.path = build_path(call.audit, [fields[name] for _, name in call.audit.ids])
                self._acknowledge(call, create)
        return response

    def _acknowledge(self, _call: Call, create: Create, /) -> None:
        self.acknowledged.append(create)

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
        for name, value in read_fields(response).items():
            if re.fullmatch(r"(.*\.)?((access|auth)_?token|token|access|jwt|(api_?)?key)", name, re.I):
                self.headers[header] = f"{prefix}{value}"
        if response.cookies:
            self.headers["Cookie"] = "; ".join(map("=".join, response.cookies.items()))
        return self.headers != self._given_headers


class FileClient(Client):
    """The client that a Locust file gets. It adds what only the files in stored searches use.

    Those of 0.5.0 call `send_any`. Those of 0.6.0 describe a job by `Call.pending`, in place of `states`.
    """

    def send_any(self, calls: Sequence[Call]) -> None:
        """Sends a random one of the calls, unless there is none or it lacks an id."""
        # An id is missing if a list is empty, or after a failed request, which Locust has recorded.
        with contextlib.suppress(LookupError):
            self.send(random.choice(calls))

    def _acknowledge(self, call: Call, create: Create, /) -> None:
        self.acknowledged.append(
            _PendingCreate(**vars(create), pending=call.pending) if call.pending else create
        )


@dataclass
class _PendingCreate(Create):
    """A create whose job has ended once its object has none of the values in `pending`."""

    pending: Mapping[str, Any] = field(default_factory=dict)

    @property
    def is_job(self) -> bool:
        return True

    def classify(self, response: Any) -> State:
        state = super().classify(response)
        values = read_values(response)
        is_pending = any(values.get(name) == first for name, first in self.pending.items())
        return State.PENDING if state is State.SETTLED and is_pending else state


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


class Api(CreateAudit):
    """What the users of a load share: the calls, the credential, and the acknowledged creates."""

    def __init__(self, calls: Sequence[Call], headers: dict[str, str], login: Login | None = None) -> None:
        super().__init__(headers)
        self.calls = calls
        self._login = login
        self._login_lock = threading.Lock()
        self._account: Client | None = None

    def connect(self, session: Any, timeout_s: float) -> FileClient:
        """Returns a client that sends through a Locust user's session, and logs in again after a 401."""

        def request(method: str, path: str, **options: Any) -> Any:
            response = session.request(method, path, timeout=timeout_s, allow_redirects=False, **options)
            if response.status_code == 401:
                self.log_in(session.base_url)
            return response

        client = FileClient(request, self.calls, self.headers)
        client.acknowledged = self.acknowledged
        client.listed = self.listed
        client.listings = self.listings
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
