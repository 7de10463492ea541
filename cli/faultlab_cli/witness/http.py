"""Measures one pod against an HTTPChaos, with a few requests that change nothing."""

import asyncio
import json
from collections.abc import Iterator, Sequence
from contextlib import suppress
from typing import Any, Final, get_args
from urllib.parse import quote

from faultlab_chaos.contract import traffic
from faultlab_chaos.contract.traffic import Fetched
from faultlab_cli.witness.claims import parse_seconds
from faultlab_cli.witness.findings import Result, combine_verdicts, confirm_if
from faultlab_cli.witness.http_spec import HttpSpec, Patch, Replace
from faultlab_kube.merge_patch import apply_merge_patch
from faultlab_operator.faults.contract import AgentClient
from faultlab_operator.faults.network.figures import TOLERANCE
from faultlab_operator.faults.pods import PodLocation, find_reachable_addresses

_REQUESTS: Final = 3
_SERVER_TIME_MS: Final = 50
"""The time that a quick server may take by itself."""
_PATIENCE_MS: Final = 3000


async def witness_http(
    agents: AgentClient, source: PodLocation, target: PodLocation, spec: HttpSpec
) -> Result:
    """Sends requests from `source` to `target`, and judges the responses by the spec.

    Sends nothing and is inconclusive if the spec cannot be measured or the pods share no address family.
    Raises AgentError if the agent fails.
    """
    if reason := _explain_unmeasurable(spec):
        return Result("inconclusive", reason)
    addresses = find_reachable_addresses(source.addresses, target.addresses)
    if not addresses:
        return Result("inconclusive", "the pods have no address family in common")
    delay_ms = 0 if spec.abort else parse_seconds(spec.delay or "0") * 1000
    wait_ms = min(traffic.MAX_WAIT_MS, round(delay_ms) + _PATIENCE_MS)
    # The shortest path that matches: * stands for any characters, and ? for one.
    path = "/" + quote(spec.path.replace("*", "").replace("?", "x").removeprefix("/"), safe="/%:@=,;+")
    headers = {name: str(value) for name, value in spec.request_headers.items()}
    method: Any = spec.method or "GET"
    request = traffic.Fetch(source.ref, addresses[0], spec.port, method, path, headers, wait_ms)
    sending = (
        agents.post(source.node, "/v1/traffic/fetch", request, Fetched, wait_ms) for _ in range(_REQUESTS)
    )
    result = judge_responses(await asyncio.gather(*sending), spec)
    return result._replace(measured=f"{method} {path}: {result.measured}")


def _explain_unmeasurable(spec: HttpSpec) -> str:
    """Returns why an HTTPChaos cannot be measured, or an empty string if it can."""
    if not spec.port:
        return "it names no port"
    if spec.tls:
        return "requests over TLS are not measured"
    if (spec.method or "GET") not in get_args(traffic.SafeMethod):
        return f"the lab sends no {spec.method} request, which could change data"
    if spec.percent != 100:
        return "Chaos Mesh has no percent for HTTP, and a few requests cannot measure a share"
    if not (spec.abort or spec.delay or spec.replace != Replace() or spec.patch != Patch()):
        return "it claims no effect"
    return ""


def judge_responses(responses: Sequence[Fetched], spec: HttpSpec) -> Result:
    """Judges whether the responses show the spec's abort, or its delay and changes.

    The result is inconclusive if no HTTP server answers in time. Bodies and headers are compared, but never
    shown.
    """
    outcomes = {response.outcome for response in responses}
    if outcomes & {"unreachable", "notHttp"}:
        return Result("inconclusive", f"no HTTP server could be reached on port {spec.port}")
    if "timeout" in outcomes:
        longest_s = max(response.took_ms for response in responses) / 1000
        return Result("inconclusive", f"no answer within {longest_s:.0f} s")
    answered = [response for response in responses if response.outcome == "ok"]
    if spec.abort:
        aborted = len(responses) - len(answered)
        results = [Result(confirm_if(not answered), f"{aborted} of {len(responses)} requests were aborted")]
    elif len(answered) < len(responses):
        return Result("inconclusive", "a connection was closed without an answer")
    else:
        results = [*_judge_delay(responses, spec), *_judge_changes(responses, spec)]
    verdict = combine_verdicts(result.verdict for result in results)
    text = "; ".join(result.measured for result in results)
    if (
        verdict == "mismatch"
        and spec.selects_responses
        and not all(_is_selected(response, spec) for response in answered)
    ):
        return Result("inconclusive", f"{text}, but code or response_headers may select other responses")
    return Result(verdict, text, {"tookMs": min(response.took_ms for response in responses)})


def _judge_delay(responses: Sequence[Fetched], spec: HttpSpec) -> Iterator[Result]:
    """Yields a result that compares the fastest response with the claimed delay, if a delay is claimed."""
    claimed_ms = parse_seconds(spec.delay or "0") * 1000
    took_ms = min(response.took_ms for response in responses)
    if not claimed_ms:
        return
    text = f"the answer took {took_ms:.0f} ms"
    if took_ms < claimed_ms * (1 - TOLERANCE):
        yield Result("mismatch", text)
    elif claimed_ms < _SERVER_TIME_MS or took_ms > claimed_ms * (1 + TOLERANCE) + _SERVER_TIME_MS:
        yield Result("inconclusive", f"{text}, and the server's own share of that is unknown")
    else:
        yield Result("confirmed", text)


def _judge_changes(responses: Sequence[Fetched], spec: HttpSpec) -> Iterator[Result]:
    """Yields a result for each claimed change to the responses' status, headers and body.

    A change to the request is inconclusive.
    """
    replace = spec.replace
    patch = spec.patch
    if not spec.on_response:
        if replace != Replace() or patch != Patch():
            yield Result("inconclusive", "a change to the request does not show in the answer")
        return
    if replace.code:
        statuses = sorted({response.status for response in responses})
        yield Result(confirm_if(statuses == [replace.code]), f"status {', '.join(map(str, statuses))}")
    for name, value in (*replace.headers.items(), *patch.headers):
        found = all(str(value) in _list_header_values(response, name) for response in responses)
        yield Result(confirm_if(found), f"the header {name} {'is' if found else 'is not'} as claimed")
    if replace.body or patch.body:
        yield _judge_body(responses, spec)


def _judge_body(responses: Sequence[Fetched], spec: HttpSpec) -> Result:
    """Judges whether every response's body is the claimed replacement, or has the claimed JSON patch."""
    if spec.method == "HEAD" or any(
        len(response.body) >= traffic.MAX_FETCHED_BYTES for response in responses
    ):
        return Result("inconclusive", "the body was not read in full")
    if spec.patch.body is None:
        same = all(response.body == spec.replace.body_bytes for response in responses)
        return Result(confirm_if(same), f"the body {'is' if same else 'is not'} the replacement")
    with suppress(ValueError, RecursionError):
        patch = json.loads(spec.patch.body.value)
        bodies = (json.loads(response.body) for response in responses)
        patched = all(apply_merge_patch(body, patch) == body for body in bodies)
        return Result(confirm_if(patched), f"the body {'has' if patched else 'lacks'} the patch")
    return Result("inconclusive", "the body or the patch is not JSON")


def _list_header_values(response: Fetched, name: str) -> list[str]:
    """Returns each line of a header, and also each of their comma-separated values."""
    lines = [value for header, value in response.headers if header.lower() == name.lower()]
    values = list(lines)
    for line in lines:
        values += [value.strip() for value in line.split(",")]
    return values


def _is_selected(response: Fetched, spec: HttpSpec) -> bool:
    """Returns whether a response has the status code and headers by which the HTTPChaos selects."""
    has_headers = all(
        str(value) in _list_header_values(response, name) for name, value in spec.response_headers.items()
    )
    return has_headers and spec.code in (0, response.status)
