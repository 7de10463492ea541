"""Sends the calls of a generated load.

The trial imports this module, and every generated Locust file contains its text, so both send the same
requests. It may therefore import only the standard library.
"""

import base64
import re
from collections.abc import Callable, Sequence
from typing import Any, NamedTuple
from urllib.parse import quote
from uuid import uuid4


class Id(NamedTuple):
    """A field of the latest object that the call named `source` has returned."""

    source: str
    field: str


class Call(NamedTuple):
    """A request. Each time, <unique> and <uuid> in its values are replaced with new text."""

    name: str  # The method and the path.
    ids: Sequence[Any] = ()  # The values of the path's parameters.
    params: Any = None
    json: Any = None
    data: Any = None
    headers: Any = None
    audit: "Call | None" = None  # Reads what this call has created.
    shows: str = ""  # The text that the audit expects in the response.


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


class Client:
    """One user of the API, who remembers the ids in its responses."""

    def __init__(self, request: Callable[..., Any], calls: Sequence[Call], headers: dict[str, str]) -> None:
        self.request = request
        self.calls = calls
        self.headers = headers
        self.objects: dict[str, dict[str, Any]] = {}
        self.acknowledged: list[tuple[str, str, str]] = []  # The create's name, a path, and its text.
        self.name = f"fl{uuid4().hex[:10]}"
        self.password = f"Aa1!{uuid4().hex[:16]}"

    def fork(self) -> "Client":
        """Returns a client with the same credential, which knows no objects yet."""
        return Client(self.request, self.calls, self.headers)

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
            value = value.replace("<unique>", unique).replace("<uuid>", str(uuid4()))
            return value.replace("<password>", self.password)
        return value

    def send(self, call: Call, unique: str = "") -> Any:
        """Sends a call, after those whose ids it lacks, and returns the response. Raises LookupError."""
        method, route = call.name.split()
        unique = unique or f"fl{uuid4().hex[:10]}"
        # An update may rename its object, so it gets a new one that no other call and no audit uses.
        owner = self.fork() if method in ("PUT", "PATCH") else self
        ids = owner.fill(list(call.ids), unique)
        options = owner.fill({"params": call.params, "json": call.json, "data": call.data}, unique)
        headers = self.fill(call.headers or {}, unique) | self.headers
        response = self.request(method, build_path(call, ids), name=route, headers=headers, **options)
        if 200 <= response.status_code < 300:
            fields = read_fields(response) | {f"path:{index}": value for index, value in enumerate(ids)}
            self.objects[call.name] = fields | {"<unique>": unique}
            if call.audit:
                path = build_path(call.audit, [fields[field] for _, field in call.audit.ids])
                self.acknowledged.append((call.name, path, self.fill(call.shows, unique)))
        return response

    def log_in(self, calls: Sequence[Call], header: str, prefix: str, *, basic: bool) -> bool:
        """Signs up once, logs in, and sets the headers to the credential. Returns whether it got one."""
        self.headers = {}
        if len(calls) == 1 or calls[0].name not in self.objects:
            response = self.send(calls[0], self.name)
        if basic:
            credential = base64.b64encode(f"{self.name}:{self.password}".encode()).decode()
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
        return bool(self.headers)


def build_path(call: Call, ids: Sequence[Any]) -> str:
    """Returns the call's path with the ids in place of its parameters."""
    values = iter(ids)
    return re.sub(r"\{.*?\}", lambda _: quote(str(next(values)), safe=""), call.name.split()[1])
