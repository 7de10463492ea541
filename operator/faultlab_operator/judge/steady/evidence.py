"""The requests that prove a violation: as a check's evidence, and as tables for people. Pure."""

from collections import Counter, defaultdict
from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import Any, Final

from faultlab.contract.run import TableRecord
from faultlab_operator.common.formatting import format_duration
from faultlab_operator.common.times import NS_PER_S
from faultlab_operator.judge.steady.requests import JudgedRequest, get_status_code, make_printable
from faultlab_operator.judge.steady.tally import MAX_ENDPOINTS, OTHERS
from faultlab_operator.judge.windows import FaultWindow

MAX_REQUESTS: Final = 50
MAX_ROWS: Final = 12
SLOW: Final = "slow"


def collect_evidence(
    requests: Iterable[JudgedRequest],
    is_offender: Callable[[JudgedRequest], bool],
    faults: Sequence[FaultWindow],
) -> dict[str, Any] | None:
    """Returns the first offending requests and their counts by endpoint, or None if there are none."""
    sent: Counter[str] = Counter()
    problems: defaultdict[str, Counter[str]] = defaultdict(Counter)
    spans: dict[str, tuple[int, int]] = {}
    first: list[dict[str, Any]] = []
    for request in requests:
        endpoint = request.endpoint
        endpoint = endpoint if endpoint in sent or len(sent) < MAX_ENDPOINTS else OTHERS
        sent[endpoint] += 1
        if not is_offender(request):
            continue
        problems[endpoint][request.problem or SLOW] += 1
        start_ns, end_ns = spans.get(endpoint, (request.operation.start, 0))
        spans[endpoint] = min(start_ns, request.operation.start), max(end_ns, request.end_ns)
        if len(first) < MAX_REQUESTS:
            first.append(_serialize_request(request, faults))
    if not first:
        return None
    endpoints = [
        {
            "endpoint": endpoint,
            "count": counts.total(),
            "of": sent[endpoint],
            "fromNs": spans[endpoint][0],
            "toNs": spans[endpoint][1],
            "problems": dict(counts.most_common()),
        }
        for endpoint, counts in sorted(
            problems.items(), key=lambda endpoint_and_counts: -endpoint_and_counts[1].total()
        )
    ]
    count = sum(counts.total() for counts in problems.values())
    return {"count": count, "endpoints": endpoints, "requests": first}


def _serialize_request(request: JudgedRequest, faults: Sequence[FaultWindow]) -> dict[str, Any]:
    """Returns the request as JSON evidence, with the faults that it overlapped or the last before it."""
    operation = request.operation
    begun = [fault for fault in faults if fault.window.start_ns < request.end_ns]
    active = [fault.name for fault in begun if operation.start < fault.window.end_ns]
    last = max(begun, key=lambda fault: fault.window.end_ns, default=None)
    return {
        "index": operation.index,
        "endpoint": request.endpoint,
        "startNs": operation.start,
        "latencyNs": request.latency_ns,
        "status": get_status_code(operation),
        "problem": request.problem or SLOW,
        "error": operation.error and make_printable(operation.error),
        "member": operation.last_member and make_printable(operation.last_member),
        "faults": active,
        "after": None if active or last is None else last.name,
    }


def build_evidence_tables(evidence: Any, max_requests: int = MAX_REQUESTS) -> tuple[TableRecord, ...]:
    """Returns the tables for the result of `collect_evidence`, or none for evidence of another kind."""
    if not isinstance(evidence, Mapping) or "requests" not in evidence:
        return ()
    endpoints = evidence["endpoints"]
    requests = evidence["requests"][:max_requests]
    count = evidence["count"]
    heading = "By endpoint"
    if len(endpoints) > MAX_ROWS:
        heading += f", the worst {MAX_ROWS} of {len(endpoints)}"
    if "endedAfterNs" in evidence:
        heading += f" (requests that ended after {evidence['endedAfterNs'] / NS_PER_S:.1f} s)"
    by_endpoint = TableRecord(
        heading,
        ("endpoint", "requests", "when", "what happened"),
        tuple(
            (
                endpoint["endpoint"],
                f"{endpoint['count']:,} of {endpoint['of']:,}",
                f"{endpoint['fromNs'] / NS_PER_S:.1f} to {endpoint['toNs'] / NS_PER_S:.1f} s",
                describe_problems(endpoint["problems"]),
            )
            for endpoint in endpoints[:MAX_ROWS]
        ),
    )
    rows = tuple(
        (
            f"{request['startNs'] / NS_PER_S:.3f} s",
            request["endpoint"] + (f" at {request['member']}" if request["member"] else ""),
            format_duration(request["latencyNs"]),
            describe_request_failure(request),
            ", ".join(request["faults"]) or (f"after {request['after']}" if request["after"] else "none yet"),
        )
        for request in requests
    )
    title = (
        "The requests" if len(requests) == count else f"The first {len(requests)} of these {count:,} requests"
    )
    return by_endpoint, TableRecord(title, ("began", "request", "waited", "what happened", "fault"), rows)


def describe_request_failure(request: Mapping[str, Any]) -> str:
    """Describes one of the evidence's `requests`, with the client's own error text if that adds something."""
    problem = str(request["problem"])
    error = request["error"] or ""
    if problem.startswith("status"):
        return problem
    if request["status"] and not error.startswith("rejected"):
        return f"{problem}, then status {request['status']}"
    details = error.partition(": ")[2] or error
    return f"{problem} ({details})" if details else problem


class FailureCounter:
    """Counts failed requests by their kind of problem, and keeps the latest of each kind."""

    def __init__(self) -> None:
        self._counts: Counter[str] = Counter()
        self._latest: dict[str, JudgedRequest] = {}

    def __len__(self) -> int:
        return self._counts.total()

    def add(self, request: JudgedRequest) -> None:
        """Counts the request under its problem, and keeps it as the latest example of that problem."""
        self._counts[request.problem] += 1
        self._latest[request.problem] = request

    def describe(self) -> str:
        """Lists the failures by kind: `rejected (the cart is empty) (2), status 503 (1)`."""
        counts: dict[str, int] = {}
        for problem, request in self._latest.items():
            # In a list, the ", then status 200" of a late response would read like another kind.
            is_brief = request.hung and len(self._latest) > 1
            label = problem if is_brief else describe_request_failure(_serialize_request(request, ()))
            counts[label] = self._counts[problem]
        return describe_problems(counts)


def describe_problems(problems: Mapping[str, int]) -> str:
    """Returns text such as `status 503 (30), connection error (2)`. A single problem has no count."""
    if len(problems) == 1:
        return next(iter(problems))
    ranked = sorted(
        problems.items(), key=lambda problem_and_count: (-problem_and_count[1], problem_and_count[0])
    )
    return ", ".join(f"{problem} ({count:,})" for problem, count in ranked)
