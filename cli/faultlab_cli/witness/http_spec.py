"""The fields of an HTTPChaos that say which requests it affects, and how."""

import base64
from typing import Annotated, Literal

import msgspec

type _Value = str | int
"""Chaos Mesh wants a string, and people often write a number without quotes."""
type _Status = Annotated[int, msgspec.Meta(ge=0, le=999)]


class _SpecStruct(msgspec.Struct, frozen=True):
    pass


class Replace(_SpecStruct, frozen=True):
    code: _Status = 0
    body: str = ""
    headers: dict[str, _Value] = {}
    method: str = ""
    path: str = ""
    queries: dict[str, _Value] = {}

    @property
    def decoded_body(self) -> bytes | None:
        """The decoded body; None if it is not base64, as Chaos Mesh demands but many manifests ignore."""
        try:
            return base64.b64decode(self.body.replace("\n", ""), validate=True)
        except ValueError:
            return None

    @property
    def body_bytes(self) -> bytes:
        """The replacement body, decoded if it is base64 and otherwise encoded as UTF-8."""
        decoded = self.decoded_body
        return self.body.encode(errors="replace") if decoded is None else decoded


class PatchBody(_SpecStruct, frozen=True):
    value: str
    type: Literal["JSON"] = "JSON"


class Patch(_SpecStruct, frozen=True):
    body: PatchBody | None = None
    headers: tuple[tuple[str, _Value], ...] = ()
    queries: tuple[tuple[str, _Value], ...] = ()


class HttpSpec(_SpecStruct, frozen=True):
    """The spec of an HTTPChaos.

    Chaos Mesh applies `abort`, `delay`, `replace` and `patch` in this order, and stops after an abort.
    """

    target: Literal["Request", "Response"]
    port: Annotated[int, msgspec.Meta(ge=0, le=65_535)] = 0
    method: str = ""
    path: str = ""
    request_headers: dict[str, _Value] = {}
    code: _Status = 0
    """The status of the responses to affect. Like `response_headers`, it is a condition and not an effect."""
    response_headers: dict[str, _Value] = {}
    tls: dict[str, str] = {}
    percent: Annotated[float, msgspec.Meta(ge=0, le=100)] = 100
    """The share of requests to affect. Chaos Mesh has no such field here, but manifests often do."""

    abort: bool = False
    delay: str = ""
    replace: Replace = Replace()
    patch: Patch = Patch()

    @property
    def on_response(self) -> bool:
        """Whether the experiment acts on responses instead of requests."""
        return self.target == "Response"

    @property
    def selects_responses(self) -> bool:
        """Whether the experiment affects only responses with a certain status code or certain headers."""
        return self.on_response and bool(self.code or self.response_headers)

    def __str__(self) -> str:
        effects = {
            "abort": self.abort,
            f"delay {self.delay}": self.delay,
            f"status {self.replace.code}": self.replace.code,
            "replace": msgspec.structs.replace(self.replace, code=0) != Replace(),
            "patch": self.patch != Patch(),
        }
        description = "abort" if self.abort else ", ".join(name for name, value in effects.items() if value)
        requests = " ".join(filter(None, (self.method, self.path or "*")))
        return (
            f"{description or 'no effect'} for the {self.target.lower()}s of {requests} on port {self.port}"
        )
