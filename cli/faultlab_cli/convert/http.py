"""Converts an HTTPChaos into an HttpFault."""

import difflib
from typing import Final

import msgspec

from faultlab_chaos.contract.http import RESERVED_HEADERS
from faultlab_cli.convert.draft import Draft, NoEquivalent
from faultlab_cli.files.manifest_files import Document
from faultlab_cli.witness.claims import parse_seconds
from faultlab_cli.witness.http_spec import HttpSpec, Patch, Replace

_FIELDS: Final = (
    *HttpSpec.__struct_fields__,
    *("selector", "mode", "value", "duration", "scheduler", "remoteCluster", "action"),
)


def check_known_fields(source: Document) -> None:
    """Raises NoEquivalent for an unknown field at the top of the spec.

    The conditions are among those fields, so dropping a mistyped one would hit more requests.
    """
    for name, value in source.items():
        if name not in _FIELDS and value not in (None, "", [], {}):
            if effect := _suggest_effect(name, source):
                raise NoEquivalent(f"an HTTPChaos has no field {name}: write {effect}")
            similar = difflib.get_close_matches(str(name).lower(), _FIELDS, n=1)
            advice = (
                f"did you mean {similar[0]}?"
                if similar
                else "remove it, or write method, path or request_headers"
            )
            raise NoEquivalent(
                f"an HTTPChaos has no field {name}, and without it the fault may hit more requests: {advice}"
            )


def _suggest_effect(name: str, source: Document) -> str | None:
    """Returns Chaos Mesh's syntax for the effect that an unknown field means; None if it means no effect."""
    match str(name).lower().replace("_", "").replace("-", ""):
        case "status" | "statuscode" | "httpstatus" | "responsecode" | "errorcode":
            effect = f"replace: {{code: {source[name]}}}"
            if source.get("target") != "Response":
                effect += " with target: Response"
        case "body" | "responsebody":
            effect = "replace: {body: BASE64}"
        case "latency" | "fixeddelay":
            effect = f"delay: {source[name]}"
        case _:
            return None
    # Chaos Mesh applies no other effect after an abort.
    return f"{effect}, and remove abort" if source.get("abort") else effect


def convert_http_fault(spec: HttpSpec, draft: Draft) -> Document:
    """Returns the HttpFault's own fields, and records the converted paths and notes in `draft`.

    Raises NoEquivalent for TLS, for an experiment without an effect, and for a condition that the lab lacks.
    """
    draft.converted_paths |= {"target", "port", "percent"}
    if spec.tls:
        raise NoEquivalent("tls: the lab does not decrypt connections, so it can only delay or cut them")
    effects = _convert_effects(spec, draft)
    if not effects:
        raise NoEquivalent(_explain_no_effect(spec))
    match = _convert_conditions(spec, draft)
    fields: Document = {"target": draft.side, "port": spec.port or None, "match": match or None}
    if not spec.port:
        draft.notes.append("it has no port, so the lab takes the only one that the pod declares")
    if spec.percent != 100:
        fields["percent"] = spec.percent
        draft.notes.append("Chaos Mesh has no percent for HTTP and hits every request; the lab applies it")
    draft.notes.append(
        "only requests to the pods are affected, not those that they send, and not the kubelet's probes; "
        "connections that are already open are ended, where Chaos Mesh misses them"
    )
    return fields | {"stage": spec.target.lower()} | effects


def _convert_conditions(spec: HttpSpec, draft: Draft) -> Document:
    """Returns the fault's `match`: method, path and headers.

    Raises NoEquivalent for a condition that the lab cannot express, because without it the fault would hit
    more requests.
    """
    draft.converted_paths |= {"method", "path", "request_headers", "code", "response_headers"}
    if spec.selects_responses:
        raise NoEquivalent(
            "code and response_headers select responses, and an HttpFault selects by the request: leave them "
            "out, or write replace.code to answer with a status"
        )
    if spec.code or spec.response_headers:
        draft.notes.append("code and response_headers select only responses, so they are dropped")
    if "?" in spec.path:
        raise NoEquivalent(f"in the path {spec.path}, ? stands for one character, and the lab has only *")
    headers = {name: str(value) for name, value in spec.request_headers.items()}
    if any("*" in value for value in headers.values()):
        raise NoEquivalent("a * in request_headers is literal in Chaos Mesh, and would match anything here")
    match = {"method": spec.method, "path": "" if spec.path == "*" else spec.path, "headers": headers}
    return {name: value for name, value in match.items() if value}


def _convert_effects(spec: HttpSpec, draft: Draft) -> Document:
    """Returns the HttpFault's fields for `abort`, `delay`, `replace` and `patch`.

    An abort becomes a reset, and drops the other effects.
    """
    draft.converted_paths |= {"abort", "delay"}
    if spec.abort:
        draft.converted_paths |= {"replace", "patch"}
        if spec.delay or spec.replace != Replace() or spec.patch != Patch():
            draft.notes.append("Chaos Mesh does nothing after an abort, so the other effects are dropped")
        return {"reset": True}
    effects: Document = {}
    if spec.delay and parse_seconds(spec.delay):
        effects["delay"] = {"time": draft.convert_duration(spec.delay)}
    if spec.replace.code and spec.on_response:
        draft.converted_paths.add("replace.code")
        effects["statusCode"] = spec.replace.code
        kept_by_chaos_mesh = "headers" if spec.replace.body else "headers and body"
        draft.notes.append(
            f"with a status the lab replaces the whole answer; Chaos Mesh keeps its {kept_by_chaos_mesh}"
        )
    if spec.replace.body:
        draft.converted_paths.add("replace.body")
        effects["body"] = _convert_body(spec.replace, draft)
    if spec.patch.body:
        draft.converted_paths.add("patch.body")
        if effects.keys() & {"statusCode", "body"}:
            draft.notes.append("patch.body is dropped, because the lab patches only a real body")
        else:
            effects["patch"] = _check_json(spec.patch.body.value)
    if headers := _convert_headers(spec, draft):
        effects["headers"] = headers
    return effects


def _convert_body(replace: Replace, draft: Draft) -> str:
    """Returns `replace.body` as text, decoded if it is base64. Raises NoEquivalent if not UTF-8."""
    if replace.decoded_body is None:
        draft.notes.append("replace.body is not base64, which Chaos Mesh refuses; it is taken as text")
    try:
        return replace.body_bytes.decode()
    except UnicodeDecodeError:
        raise NoEquivalent(
            "replace.body, read as base64, is not UTF-8, and the body of an HttpFault is text"
        ) from None


def _check_json(text: str) -> str:
    """Returns the text of `patch.body` unchanged, or raises NoEquivalent if it is not JSON."""
    try:
        msgspec.json.decode(text)
    except (ValueError, RecursionError) as error:
        raise NoEquivalent(f"patch.body.value is not JSON: {error}") from error
    return text


def _convert_headers(spec: HttpSpec, draft: Draft) -> dict[str, str]:
    """Merges the replaced and patched headers, joining repeated ones and dropping reserved ones."""
    draft.converted_paths |= {"replace.headers", "patch.headers"}
    if spec.patch.headers:
        draft.notes.append(
            "patch.headers adds a header in Chaos Mesh; the lab sets it in place of one of the same name, "
            "and joins several values with commas"
        )
    spellings: dict[str, str] = {}
    values: dict[str, list[str]] = {}
    for name, value in (*spec.replace.headers.items(), *spec.patch.headers):
        if name.lower() in RESERVED_HEADERS:
            draft.notes.append(f"the header {name} frames the message, so it is dropped")
        else:
            values.setdefault(spellings.setdefault(name.lower(), name), []).append(str(value))
    return {name: ", ".join(header_values) for name, header_values in values.items()}


def _explain_no_effect(spec: HttpSpec) -> str:
    """Returns the reason to give for an HTTPChaos that leaves no effect to convert."""
    replace = spec.replace
    if replace.method or replace.path or replace.queries or spec.patch.queries:
        return "no fault changes a request's method, path or query"
    if replace.code or spec.code:
        return "it has no effect in Chaos Mesh: for a status, write target: Response and replace.code"
    return "it has no effect: write abort, delay, replace or patch"
