"""Resource version checks and pagination for list requests."""

import base64
import bisect
from collections.abc import Mapping
from itertools import islice

import msgspec

from faultlab_embedded.apiserver.formats import Object
from faultlab_embedded.apiserver.target import Target, parse_integer, parse_resource_version, parse_selection
from faultlab_embedded.store.errors import (
    BadRequest,
    Expired,
    FieldError,
    GatewayTimeout,
    Invalid,
    Unclassified,
)
from faultlab_embedded.store.log import Record
from faultlab_embedded.store.registry import Registry

MATCH = "resourceVersionMatch"


def check_get_version(registry: Registry, query: Mapping[str, str]) -> None:
    """Raises an API error if a get request names a resourceVersion that is malformed or in the future."""
    try:
        requested = parse_resource_version(query) or 0
    except ValueError as error:
        raise Unclassified(str(error)) from None
    if requested > registry.version:
        raise GatewayTimeout.for_future_version(requested, registry.version)


def check_list_version(registry: Registry, query: Mapping[str, str]) -> None:
    """Checks that the requested list version can be served. Only the current one can: older versions are gone
    and later ones do not exist."""
    if errors := _validate_version_match(query):
        raise Invalid.of("ListOptions", "meta.k8s.io", "", errors)
    try:
        requested = parse_resource_version(query)
    except ValueError as error:
        raise BadRequest(f"invalid resource version: {error}") from None
    if not requested:
        return
    if query.get("continue"):
        raise BadRequest("specifying resource version is not allowed when using continue")
    if requested > registry.version:
        raise GatewayTimeout.for_future_version(requested, registry.version)
    if query.get(MATCH) == "Exact" and requested != registry.version:
        raise Expired(f"The resourceVersion for the provided list is too old: {requested}")


def _validate_version_match(query: Mapping[str, str]) -> list[FieldError]:
    """Returns the errors in a list request's resourceVersionMatch, given the other options.

    Any sendInitialEvents is an error too.
    """
    errors: list[FieldError] = []
    if match := query.get(MATCH, ""):
        version = query.get("resourceVersion", "")
        if not version:
            detail = f"{MATCH} is forbidden unless resourceVersion is provided"
            errors.append(FieldError.forbidden(MATCH, detail))
        if query.get("continue"):
            errors.append(FieldError.forbidden(MATCH, f"{MATCH} is forbidden when continue is provided"))
        if match not in ("Exact", "NotOlderThan"):
            errors.append(FieldError.not_supported(MATCH, match, ["Exact", "NotOlderThan", ""]))
        if match == "Exact" and version == "0":
            detail = f'{MATCH} "exact" is forbidden for resourceVersion "0"'
            errors.append(FieldError.forbidden(MATCH, detail))
    if "sendInitialEvents" in query:
        errors.append(FieldError.forbidden("sendInitialEvents", "sendInitialEvents is forbidden for list"))
    return errors


def read_page(registry: Registry, target: Target, query: Mapping[str, str]) -> tuple[list[Record], Object]:
    """Returns one page of matching records and the list's metadata, with a continue token if more remain.

    A continued list reads the current state, not a snapshot.
    """
    meta: Object = {"resourceVersion": str(registry.version)}
    limit = max(parse_integer(query, "limit") or 0, 0)
    resource = target.resource
    selection = parse_selection(target, query)
    matching = list(registry.iter_records(resource.stored_as or resource.key, selection))
    start = 0
    if token := query.get("continue"):
        after = _decode_continue_token(token)
        start = bisect.bisect_right(matching, after, key=lambda record: (record.namespace, record.name))
    records = list(islice(matching, start, start + limit if limit else None))
    if remaining := len(matching) - start - len(records):
        meta["continue"] = _encode_continue_token(records[-1])
        if selection.labels is None and selection.fields is None:
            meta["remainingItemCount"] = remaining
    return records, meta


def _encode_continue_token(record: Record) -> str:
    """Returns the `continue` token for the page after the record: its namespace and name in base64."""
    token = msgspec.json.encode([record.namespace, record.name])
    return base64.urlsafe_b64encode(token).decode()


def _decode_continue_token(token: str) -> tuple[str, str]:
    """Returns the (namespace, name) after which a list continues. Raises BadRequest for an invalid token."""
    try:
        namespace, name = msgspec.json.decode(base64.urlsafe_b64decode(token), type=tuple[str, str])
    except ValueError, msgspec.MsgspecError:
        raise BadRequest(
            "invalid continue token: continue key is not valid: take it from the last list's "
            "metadata.continue"
        ) from None
    return namespace, name
