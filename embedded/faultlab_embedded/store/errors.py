"""The one tree of errors that storing or serving an object can raise, each one a Kubernetes `Status`.

Wording follows kube-apiserver (apimachinery's `api/errors` and `util/validation/field`), because clients and
people match on it.
"""

import json
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any, ClassVar


class ApiError(Exception):
    """The base of all API errors: a failure response, with its HTTP code, reason and message."""

    code: ClassVar[int] = 500
    reason: ClassVar[str] = "InternalError"

    def __init__(self, message: str, *, details: dict[str, Any] | None = None) -> None:
        super().__init__(message)
        self.message = message
        self.details = details

    def to_status(self) -> dict[str, Any]:
        """Returns the error as a `v1.Status` object."""
        body: dict[str, Any] = {
            "kind": "Status",
            "apiVersion": "v1",
            "metadata": {},
            "status": "Failure",
            "message": self.message,
        }
        if self.reason:
            body["reason"] = self.reason
        if self.details is not None:
            body["details"] = self.details
        body["code"] = self.code
        return body


class InternalError(ApiError):
    """A fault of the server itself (500)."""


class Unclassified(ApiError):
    """A 500 without a reason, which kube-apiserver returns for some invalid requests."""

    reason = ""


class BadRequest(ApiError):
    """The request cannot be understood: malformed body, wrong kind, unknown selector (400)."""

    code = 400
    reason = "BadRequest"


class Undecodable(BadRequest):
    """An object that cannot be decoded as its kind (400). `why` is the message of Go's decoder."""

    def __init__(self, sent_kind: str, version: str, kind: str, why: str) -> None:
        super().__init__(f'{sent_kind} in version "{version}" cannot be handled as a {kind}: {why}')
        self.why = why


class Unauthorized(ApiError):
    """No token, or one that this world did not issue (401)."""

    code = 401
    reason = "Unauthorized"

    def __init__(self, message: str = "Unauthorized") -> None:
        super().__init__(message)


class Forbidden(ApiError):
    """The request is valid but refused, such as a create in a terminating namespace (403)."""

    code = 403
    reason = "Forbidden"

    @classmethod
    def of(cls, resource: str, name: str, why: str, causes: Sequence[dict[str, Any]] = ()) -> Forbidden:
        """Builds the error `configmaps "x" is forbidden: ...`."""
        details = _build_details(resource, name)
        if causes:
            details["causes"] = list(causes)
        return cls(f'{resource} "{name}" is forbidden: {why}', details=details)


class NotFound(ApiError):
    """No such object, resource or path (404)."""

    code = 404
    reason = "NotFound"

    @classmethod
    def of(cls, resource: str, name: str) -> NotFound:
        """Builds the error `pods "x" not found`. `resource` is `plural[.group]`."""
        return cls(f'{resource} "{name}" not found', details=_build_details(resource, name))

    @classmethod
    def for_unknown_path(cls) -> NotFound:
        """Builds kube-apiserver's error for an unknown path."""
        return cls("the server could not find the requested resource", details={})


class NotServed(NotFound):
    """A path that belongs to no group; kube-apiserver answers these with plain text (404)."""

    def __init__(self) -> None:
        super().__init__("404 page not found")


class MethodNotAllowed(ApiError):
    """The resource exists, but does not support this method (405)."""

    code = 405
    reason = "MethodNotAllowed"

    def __init__(self, message: str = "") -> None:
        message = message or "the server does not allow this method on the requested resource"
        super().__init__(message, details={})


class NotAcceptable(ApiError):
    """None of the formats in Accept can be produced (406)."""

    code = 406
    reason = "NotAcceptable"


class AlreadyExists(ApiError):
    """A create of a name that is taken (409)."""

    code = 409
    reason = "AlreadyExists"

    @classmethod
    def of(cls, resource: str, name: str, *, terminating: bool = False) -> AlreadyExists:
        """Builds the error for a taken name.

        `terminating` means that the existing object is being deleted.
        """
        head = "object is being deleted: " if terminating else ""
        return cls(f'{head}{resource} "{name}" already exists', details=_build_details(resource, name))


class Conflict(ApiError):
    """A write that was computed from an older version, or a failed precondition (409)."""

    code = 409
    reason = "Conflict"

    @classmethod
    def of(cls, resource: str, name: str, why: str | None = None) -> Conflict:
        """Returns the Conflict for one object. `why` defaults to saying that the object was modified."""
        why = why or (
            "the object has been modified; please apply your changes to the latest version and try again"
        )
        return cls(
            f'Operation cannot be fulfilled on {resource} "{name}": {why}',
            details=_build_details(resource, name),
        )


class ApplyConflict(ApiError):
    """Server-side apply without force of fields that other managers own (409)."""

    code = 409
    reason = "Conflict"


class Expired(ApiError):
    """A resourceVersion or continue token that is too old; the client must list again (410)."""

    code = 410
    reason = "Expired"


class UnsupportedMediaType(ApiError):
    """A body in a format that is not read here (415)."""

    code = 415
    reason = "UnsupportedMediaType"


class TooManyRequests(ApiError):
    """The request is refused for now, such as an eviction that a disruption budget forbids (429)."""

    code = 429
    reason = "TooManyRequests"


class ServiceUnavailable(ApiError):
    """The backend is unavailable, for example a pod without an address (503)."""

    code = 503
    reason = "ServiceUnavailable"


class GatewayTimeout(ApiError):
    """A resourceVersion that is newer than any this server has issued (504)."""

    code = 504
    reason = "Timeout"

    @classmethod
    def for_future_version(cls, requested: int, current: int) -> GatewayTimeout:
        """Returns the error for a resourceVersion above the current one, which asks to retry in 1 s."""
        cause = {"reason": "ResourceVersionTooLarge", "message": "Too large resource version"}
        message = f"Timeout: Too large resource version: {requested}, current: {current}"
        return cls(message, details={"causes": [cause], "retryAfterSeconds": 1})


@dataclass(frozen=True, slots=True)
class FieldError:
    """One validation error of one field.

    `reason` is Kubernetes' cause type (FieldValueRequired, ...). `text` reads like `Required value: ...` and
    is shown after the field's path.
    """

    reason: str
    field: str
    text: str

    def __str__(self) -> str:
        return f"{self.field}: {self.text}"

    @classmethod
    def required(cls, field: str, detail: str = "") -> FieldError:
        """Returns the error for a field that must be set but is missing."""
        return cls("FieldValueRequired", field, _append_detail("Required value", detail))

    @classmethod
    def invalid(cls, field: str, value: Any, detail: str) -> FieldError:
        """Returns the error for a field whose value is invalid for the reason in `detail`."""
        return cls("FieldValueInvalid", field, f"Invalid value: {_format_value(value)}: {detail}")

    @classmethod
    def type_invalid(cls, field: str, value: Any, detail: str) -> FieldError:
        """Returns the error for a field whose value has the wrong type or format."""
        return cls("FieldValueTypeInvalid", field, f"Invalid value: {_format_value(value)}: {detail}")

    @classmethod
    def not_supported(cls, field: str, value: Any, supported: Sequence[str]) -> FieldError:
        """Returns the error for a value that is not among the supported values, which the error lists."""
        options = ", ".join(json.dumps(option) for option in supported)
        return cls(
            "FieldValueNotSupported",
            field,
            f"Unsupported value: {_format_value(value)}: supported values: {options}",
        )

    @classmethod
    def forbidden(cls, field: str, detail: str) -> FieldError:
        """Returns the error for a field that may not be set or changed, for the reason in `detail`."""
        return cls("FieldValueForbidden", field, _append_detail("Forbidden", detail))

    @classmethod
    def not_found(cls, field: str, value: Any) -> FieldError:
        """Returns the error for a value that refers to something that does not exist."""
        return cls("FieldValueNotFound", field, f"Not found: {_format_value(value)}")

    @classmethod
    def duplicate(cls, field: str, value: Any) -> FieldError:
        """Returns the error for a value that must be unique but is repeated."""
        return cls("FieldValueDuplicate", field, f"Duplicate value: {_format_value(value)}")

    @classmethod
    def too_long(cls, field: str, limit: int) -> FieldError:
        """Returns the error for a value of more than `limit` bytes."""
        return cls("FieldValueTooLong", field, f"Too long: may not be more than {limit} bytes")

    @classmethod
    def too_many(cls, field: str, count: int, limit: int) -> FieldError:
        """Returns the error for a list or map that has `count` items but may have only `limit`."""
        items = "item" if limit == 1 else "items"
        return cls("FieldValueTooMany", field, f"Too many: {count}: must have at most {limit} {items}")


class Invalid(ApiError):
    """The object is well formed, but fails validation (422)."""

    code = 422
    reason = "Invalid"

    @classmethod
    def of(cls, kind: str, group: str, name: str, errors: Sequence[FieldError]) -> Invalid:
        """Builds the error `StatefulSet.apps "x" is invalid: spec.replicas: ...`, with a cause per error."""
        messages = list(dict.fromkeys(str(error) for error in errors))
        joined = messages[0] if len(messages) == 1 else f"[{', '.join(messages)}]"
        qualified = f"{kind}.{group}" if group else kind
        details: dict[str, Any] = {"name": name} if name else {}
        if group:
            details["group"] = group
        details["kind"] = kind
        details["causes"] = [
            {"reason": error.reason, "message": error.text, "field": error.field} for error in errors
        ]
        return cls(f'{qualified} "{name}" is invalid: {joined}', details=details)


class PatchFailed(ApiError):
    """A patch that does not apply to the object, or whose result cannot be decoded (422)."""

    code = 422
    reason = "Invalid"

    def __init__(self) -> None:
        super().__init__("the server rejected our request due to an error in our request", details={})

    @classmethod
    def for_undecodable_result(cls, obj: dict[str, Any], why: str) -> PatchFailed:
        """Builds the error for a patch whose result `obj` cannot be decoded, for the reason `why`."""
        error = FieldError(
            "FieldValueInvalid", "patch", f"Invalid value: {_format_value(_format_value(obj))}: {why}"
        )
        failed = cls()
        failed.message = f' "" is invalid: {error}'
        failed.details = {"causes": [{"reason": error.reason, "message": error.text, "field": error.field}]}
        return failed


def _build_details(resource: str, name: str) -> dict[str, Any]:
    """Returns the `details` of a Status about one object: its name, its group and its plural as `kind`."""
    plural, _, group = resource.partition(".")
    return {"name": name, **({"group": group} if group else {}), "kind": plural}


def _append_detail(head: str, detail: str) -> str:
    """Returns "head: detail", or only the head if the detail is empty."""
    return f"{head}: {detail}" if detail else head


def _format_value(value: Any) -> str:
    """Returns the value as compact JSON, escaped as in Kubernetes' error messages."""
    text = json.dumps(value, separators=(",", ":"), ensure_ascii=False)
    if isinstance(value, dict | list):  # Go escapes HTML characters in everything but plain strings
        for char in "<>&":
            text = text.replace(char, f"\\u{ord(char):04x}")
    return text
