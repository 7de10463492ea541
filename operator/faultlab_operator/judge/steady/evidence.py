"""The requests that prove a violation: as a check's evidence, and as tables for people. Pure."""

from collections import Counter, defaultdict
from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import Any, Final

from faultlab.contract.run import TableRecord
from faultlab_operator.common.formatting import duration
from faultlab_operator.common.times import NS_PER_S
from faultlab_operator.judge.steady.requests import Request, printable, status_of
from faultlab_operator.judge.steady.tally import MAX_ENDPOINTS, OTHERS
from faultlab_operator.judge.windows import FaultWindow

MAX_REQUESTS: Final = 50
MAX_ROWS: Final = 12
SLOW: Final = "slow"


def evidence_of(
    requests: Iterable[Request], offends: Callable[[Request], bool], faults: Sequence[FaultWindow]
) -> dict[str, Any] | None:
    """The first requests that offend, and all of them counted by endpoint; None if none does."""
    sent: Counter[str] = Counter()
    problems: defaultdict[str, Counter[str]] = defaultdict(Counter)
    spans: dict[str, tuple[int, int]] = {}
    first: list[dict[str, Any]] = []
    for request in requests:
        endpoint = request.endpoint
        endpoint = endpoint if endpoint in sent or len(sent) < MAX_ENDPOINTS else OTHERS
        sent[endpoint] += 1
        if not offends(request):
            continue
        problems[endpoint][request.problem or SLOW] += 1
        start_ns, end_ns = spans.get(endpoint, (request.operation.start, 0))
        spans[endpoint] = min(start_ns, request.operation.start), max(end_ns, request.end_ns)
        if len(first) < MAX_REQUESTS:
            first.append(_described(request, faults))
    if not first:
        return None
    endpoints = [
        {
            "endpoint": endpoint,
            "count": found.total(),
            "of": sent[endpoint],
            "fromNs": spans[endpoint][0],
            "toNs": spans[endpoint][1],
            "problems": dict(found.most_common()),
        }
        for endpoint, found in sorted(problems.items(), key=lambda item: -item[1].total())
    ]
    count = sum(found.total() for found in problems.values())
    return {"count": count, "endpoints": endpoints, "requests": first}


def _described(request: Request, faults: Sequence[FaultWindow]) -> dict[str, Any]:
    operation = request.operation
    begun = [fault for fault in faults if fault.window.start_ns < request.end_ns]
    active = [fault.name for fault in begun if operation.start < fault.window.end_ns]
    last = max(begun, key=lambda fault: fault.window.end_ns, default=None)
    return {
        "index": operation.index,
        "endpoint": request.endpoint,
        "startNs": operation.start,
        "latencyNs": request.latency_ns,
        "status": status_of(operation),
        "problem": request.problem or SLOW,
        "error": operation.error and printable(operation.error),
        "member": operation.last_member and printable(operation.last_member),
        "faults": active,
        "after": None if active or last is None else last.name,
    }


def evidence_tables(evidence: Any, most: int = MAX_REQUESTS) -> tuple[TableRecord, ...]:
    """The tables of `evidence_of`, with at most so many requests; none for evidence of another kind."""
    if not isinstance(evidence, Mapping) or "requests" not in evidence:
        return ()
    endpoints, shown, count = evidence["endpoints"], evidence["requests"][:most], evidence["count"]
    by_endpoint = TableRecord(
        "By endpoint" + (f", the worst {MAX_ROWS} of {len(endpoints)}" if len(endpoints) > MAX_ROWS else ""),
        ("endpoint", "requests", "when", "what happened"),
        tuple(
            (
                each["endpoint"],
                f"{each['count']:,} of {each['of']:,}",
                f"{each['fromNs'] / NS_PER_S:.1f} to {each['toNs'] / NS_PER_S:.1f} s",
                describe_problems(each["problems"]),
            )
            for each in endpoints[:MAX_ROWS]
        ),
    )
    rows = tuple(
        (
            f"{each['startNs'] / NS_PER_S:.3f} s",
            each["endpoint"] + (f" at {each['member']}" if each["member"] else ""),
            duration(each["latencyNs"]),
            what_happened(each),
            ", ".join(each["faults"]) or (f"after {each['after']}" if each["after"] else "none yet"),
        )
        for each in shown
    )
    title = "The requests" if len(shown) == count else f"The first {len(shown)} of these {count:,} requests"
    return by_endpoint, TableRecord(title, ("began", "request", "waited", "what happened", "fault"), rows)


def what_happened(request: Mapping[str, Any]) -> str:
    """One entry of the evidence's `requests`, with the client's own words where they add something."""
    problem, error = str(request["problem"]), request["error"] or ""
    if problem.startswith("status"):
        return problem
    if request["status"] and not error.startswith("rejected"):
        return f"{problem}, then status {request['status']}"
    details = error.partition(": ")[2] or error
    return f"{problem} ({details})" if details else problem


class Failures:
    """Counts failed requests by their kind of problem, and keeps the latest of each kind."""

    def __init__(self) -> None:
        self._counts: Counter[str] = Counter()
        self._latest: dict[str, Request] = {}

    def __len__(self) -> int:
        return self._counts.total()

    def add(self, request: Request) -> None:
        self._counts[request.problem] += 1
        self._latest[request.problem] = request

    def describe(self) -> str:
        """Names every kind: `rejected (the cart is empty) (2), status 503 (1)`."""
        counts = {}
        for problem, request in self._latest.items():
            # In a list, the ", then status 200" of a late answer would read like another kind.
            is_brief = request.hung and len(self._latest) > 1
            label = problem if is_brief else what_happened(_described(request, ()))
            counts[label] = self._counts[problem]
        return describe_problems(counts)


def describe_problems(problems: Mapping[str, int]) -> str:
    """`status 503 (30), connection error (2)`, or the only one without its count."""
    if len(problems) == 1:
        return next(iter(problems))
    ranked = sorted(problems.items(), key=lambda item: (-item[1], item[0]))
    return ", ".join(f"{problem} ({count:,})" for problem, count in ranked)
