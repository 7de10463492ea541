"""Translates the spec of an HttpFault into the relay's rule, and describes it. Does no I/O."""

from collections.abc import Sequence

import msgspec

from faultlab.masking.masker import Masker
from faultlab.text import join_names
from faultlab_chaos.contract.http import HttpEffects, HttpMatch, HttpRule
from faultlab_kube.objects import format_labels
from faultlab_operator.faults.contract import Verb
from faultlab_operator.faults.errors import Refusal
from faultlab_operator.faults.http.resource import GRPC_STATUSES, HttpFault, HttpFaultSpec, Match

_MAX_DISPLAYED_PATH = 100


def make_match(spec: HttpFaultSpec, caller_addresses: Sequence[str]) -> HttpMatch:
    """Returns the relay's conditions for a request; addresses apply only if the spec names callers."""
    match = spec.match or Match()
    callers = None if spec.callers is None else tuple(caller_addresses)
    return HttpMatch(match.method, match.path, match.headers or {}, callers, spec.probes)


def make_effects(spec: HttpFaultSpec) -> HttpEffects:
    """Returns the relay's effects for the spec.

    Raises Refusal for what the resource's schema cannot check: headers, and the patch's syntax.
    """
    delay = spec.delay
    fields = {
        "delayMs": delay.time.ms if delay else 0,
        "jitterMs": delay.jitter.ms if delay and delay.jitter else 0,
        "reset": spec.reset,
        "statusCode": spec.status_code,
        "grpcStatus": _get_grpc_status_number(spec),
        "body": spec.body,
        "patch": spec.patch,
        "headers": spec.headers or {},
    }
    try:
        return msgspec.convert(fields, HttpEffects)
    except msgspec.ValidationError as error:
        if isinstance(error.__cause__, ValueError):
            raise Refusal("InvalidEffect", str(error.__cause__)) from error
        raise Refusal(
            "InvalidEffect",
            "headers has an invalid entry: write names of letters, digits and '-', and values without line "
            "breaks",
        ) from error


def make_rule(fault: HttpFault) -> HttpRule:
    """Returns the relay's rule for the fault, with the caller addresses and seed from its status."""
    spec = fault.spec
    status = fault.status
    match = make_match(spec, status.caller_addresses)
    return HttpRule(fault.id, make_effects(spec), match, spec.stage, spec.percent, status.seed or 0)


def _get_grpc_status_number(spec: HttpFaultSpec) -> int | None:
    """Returns the spec's gRPC status as a number, even if given by name, or None if it has none."""
    return GRPC_STATUSES.index(spec.grpc_status) if isinstance(spec.grpc_status, str) else spec.grpc_status


def choose_verb(fault: HttpFault) -> Verb:
    """Returns the verb for messages such as "fails 30% of POST /charge to payments-0 (status 503)"."""
    spec = fault.spec
    if spec.reset:
        forms = ("reset", "resets", "reset")
    elif spec.status_code is not None and spec.status_code < 400 and spec.grpc_status is None:
        forms = ("answer", "answers", "answered")
    elif spec.status_code is not None or spec.grpc_status is not None:
        forms = ("fail", "fails", "failed")
    elif spec.body is not None or spec.patch is not None or spec.headers:
        forms = ("change", "changes", "changed")
    else:
        forms = ("delay", "delays", "delayed")
    share = "" if spec.percent == 100 else f"{spec.percent:g}% of "
    do, does, done = (f"{form} {share}{describe_match(spec)} to" for form in forms)
    details = _list_details(spec)
    return Verb(do, does, done, f"({', '.join(details)})" if details else "")


def describe_match(spec: HttpFaultSpec) -> str:
    """Describes the matching requests, as in `POST /charge* from checkout`.

    Queries and the values of headers may be secrets, and are left out.
    """
    match = spec.match or Match()
    callers = spec.callers
    path = Masker().mask((match.path or "").partition("?")[0])[:_MAX_DISPLAYED_PATH]
    description = f"{match.method or ''} {path or 'requests'}".strip()
    if path and not match.method:
        description = f"requests for {path}"
    if match.headers:
        description += f" with {join_names(sorted(match.headers))}"[:_MAX_DISPLAYED_PATH]
    if callers is not None:
        caller_names = [*(callers.members or ()), *(["the load"] if callers.load else [])]
        if callers.labels:
            caller_names.insert(0, format_labels(callers.labels))
        description += f" from {join_names(caller_names)}"
    return description


def _list_details(spec: HttpFaultSpec) -> list[str]:
    """Returns short phrases for the fault's effects, such as `status 503` or `a patched body`."""
    details: list[str] = []
    if spec.delay is not None:
        jitter = f" ± {spec.delay.jitter}" if spec.delay.jitter else ""
        details.append(f"delay {spec.delay.time}{jitter}")
    if spec.status_code is not None:
        details.append(f"status {spec.status_code}")
    if (number := _get_grpc_status_number(spec)) is not None:
        details.append(f"gRPC status {GRPC_STATUSES[number]}")
    if spec.status_code is None and spec.grpc_status is None:
        changes = {"another body": spec.body, "a patched body": spec.patch, "other headers": spec.headers}
        details += [phrase for phrase, value in changes.items() if value is not None]
    if spec.stage == "response":
        details.append("after the server has acted")
    return details
