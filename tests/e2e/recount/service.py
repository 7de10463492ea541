"""A service's requests before, during and after its faults, and its recovery."""

import json
import math
import re
from collections import Counter
from functools import lru_cache
from itertools import pairwise
from typing import Any, NamedTuple

from .files import Call, Fault, Rollout, Run
from .records import confirmed_at
from .rules import Values, format_duration, format_time, rule

PERIOD = (
    r"^(From [\d.]+ s until the first (?:fault|change)|From [\d.]+ s on|During the fault|During \S+"
    r"|At .+\. The rollout .+\. Until [\d.]+ s), "
)
MIN_ROLLOUT_NS = 5 * 10**9
UNITS = {"ms": 10**6, "s": 10**9, "m": 60 * 10**9}
USER_STOPPED = "timeout: no answer when its user was stopped"
WORDS = {"timeout": "no answer", "connection": "connection error", "rejected": "rejected"}


class ObservedRequest(NamedTuple):
    call: Call
    end: int
    failure: str
    """Why the request counts as failed, or empty if it does not."""
    served: bool
    timed: bool


@lru_cache(maxsize=8)
def _spec(run: Run) -> dict[str, Any]:
    spec: dict[str, Any] = json.loads((run.directory / "run.json").read_text())["spec"]
    return {"failures": ["status", *WORDS], "requestTimeout": "2s", "endpointTimeouts": [], **spec}


def timeout_of(run: Run, call: Call) -> int:
    """Returns the call's timeout.

    Handles endpoints that are named by their path, with or without the method.
    """
    path = str(call.invoke.get("key")).split("?")[0]
    for entry in _spec(run)["endpointTimeouts"]:
        if entry["endpoint"] in (path, path.split(" ")[-1]):
            return nanoseconds(entry["timeout"])
    return nanoseconds(_spec(run)["requestTimeout"])


@lru_cache  # It is asked for the timeout of every request.
def nanoseconds(text: str) -> int:
    """Converts a scenario's duration, such as `1m30s`, to nanoseconds."""
    return round(sum(float(number) * UNITS[unit] for number, unit in re.findall(r"([\d.]+)(ms|s|m)", text)))


def due(call: Call) -> int:
    return int(min(call.start, call.invoke.get("intended", call.start)))


def load_end(run: Run) -> int:
    ends = [event["timeNs"] for event in run.of_type("PhaseChanged") if event["subject"] == "FinalRead"]
    stops = (line for line in run.history if line["f"] == "load" and line["value"]["what"] == "ended")
    return int(min([*ends, *(line["value"]["timeNs"] for line in stops)]))


@lru_cache(maxsize=8)  # Most sentences of a run are about the same few periods.
def requests_in(run: Run, start: int, end: int, cutoff: int, *, is_fault: bool) -> list[ObservedRequest]:
    failures, usual = _spec(run)["failures"], nanoseconds(_spec(run)["requestTimeout"])
    found = []
    for call in run.calls:
        timeout = timeout_of(run, call)
        answered = call.completion is not None and call.end <= cutoff
        until = call.end if answered else cutoff
        # A shape took its user away, so the answer might still have come.
        answered = answered and (call.completion or {}).get("error") != USER_STOPPED
        late = until - due(call) > timeout
        reaches_in = until > start if is_fault else until - start >= usual
        if call.start >= end or not (call.start >= start or reaches_in) or not (answered or late):
            continue
        last = call.completion if answered and call.completion else {"type": "info", "error": "timeout"}
        kind, status = "" if last["type"] == "ok" else last.get("error", "").split(":")[0], last.get("value")
        kind = "rejected" if kind == "unclassified" else kind
        codes = [pattern.replace("x", ".") for pattern in failures]
        hung, failure = late or kind == "timeout", ""
        if kind == "rejected" and kind not in failures and (status or 0) >= 400:
            kind = "status"
        if status and (any(re.fullmatch(code, str(status)) for code in codes) or kind == "status" in codes):
            failure = f"status {status}"
        elif kind in ("connection", "rejected") and kind in failures:
            failure = WORDS[kind]
        elif hung and "timeout" in failures:
            failure = f"no answer within {format_duration(timeout)}" if late else WORDS["timeout"]
        served = not failure and bool(status or not kind)
        waited = bool(status) or until - call.start >= 10**8
        found.append(
            ObservedRequest(call, until, failure, served, served or hung or bool(failure and waited))
        )
    return found


def _since_onset(run: Run, fault: Fault) -> list[ObservedRequest]:
    return requests_in(run, fault.start, min(fault.end, load_end(run)), load_end(run), is_fault=True)


def drop_unconfirmed(run: Run, requests: list[ObservedRequest], start: int) -> list[ObservedRequest]:
    """Leaves out what was served before the confirmation of the fault that began at `start`."""
    confirmed = min((confirmed_at(run, fault) for fault in run.faults if fault.start == start), default=start)
    return [request for request in requests if not (request.served and start <= request.end < confirmed)]


def _under(run: Run, fault: Fault) -> list[ObservedRequest]:
    return drop_unconfirmed(run, _since_onset(run, fault), fault.start)


def rollout_window(run: Run, rollout: Rollout) -> tuple[int, int]:
    """Returns the time that counts as the rollout's: at least 5 s, and at most until the load's end."""
    end = load_end(run) if rollout.end is None else max(rollout.end, rollout.start + MIN_ROLLOUT_NS)
    return rollout.start, min(end, load_end(run))


def _during(run: Run, rollout: Rollout) -> list[ObservedRequest]:
    return requests_in(run, *rollout_window(run, rollout), load_end(run), is_fault=True)


def first_disturbance(run: Run) -> int:
    """Returns when the first fault or rollout began; without any, the load's end."""
    starts = [*(fault.start for fault in run.faults), *(rollout.start for rollout in run.rollouts)]
    return min([load_end(run), *starts])


def _period(run: Run, phrase: str) -> list[ObservedRequest]:
    if phrase.startswith("At"):
        for rollout in run.rollouts:
            if phrase.startswith(f"At {format_time(rollout.start)} {rollout.clause}."):
                return _during(run, rollout)
        return []
    if phrase.startswith("During"):
        (fault,) = (
            candidate for candidate in run.faults if phrase.split()[1] in ("the", candidate.event["subject"])
        )
        return _under(run, fault)
    end = first_disturbance(run) if "until the first" in phrase else load_end(run)
    return requests_in(run, round(float(phrase.split()[1]) * 10) * 10**8, end, end, is_fault=False)


def start_up_end(run: Run) -> int:
    """A second after the first request, or when the users had started if that was later."""
    setups = [line["value"].get("setupNs", 0) for line in run.history if line["f"] == "users"]
    return int(max([run.calls[0].start + 10**9, *setups]))


def main_period(run: Run) -> list[ObservedRequest]:
    """The requests during any fault, or else any rollout, each once; with neither, all after the start."""
    if not run.faults and not run.rollouts:
        return _period(run, f"From {math.ceil(start_up_end(run) / 10**8) / 10} s on")
    by_call: dict[Call, ObservedRequest] = {}
    for fault in run.faults:
        by_call |= {request.call: request for request in _under(run, fault)}
    for rollout in () if run.faults else run.rollouts:
        by_call |= {request.call: request for request in _during(run, rollout)}
    return list(by_call.values())


def p99_ns(requests: list[ObservedRequest]) -> int:
    times = sorted(request.end - due(request.call) for request in requests if request.timed)
    return times[math.ceil(len(times) * 99 / 100) - 1]


def _of_service(run: Run) -> bool:
    return any(call.invoke["f"] == "request" for call in run.calls[:1])


@rule(PERIOD + r"(none|[\d,]+) of <n> requests? failed(?:: ([^;]+?))?(?:;|\.$)")
def outcomes(run: Run, match: re.Match[str]) -> Values:
    requests = _period(run, match[1])
    problems = Counter(request.failure for request in requests if request.failure)
    ranked = sorted(problems.items(), key=lambda pair: (-pair[1], pair[0]))
    breakdown = ", ".join(
        problem if len(ranked) == 1 else f"{problem} ({count:,})" for problem, count in ranked
    )
    total = sum(request.served or bool(request.failure) for request in requests)
    yield match[1], problems.total() or "none", total, breakdown or None


@rule(r"the service gave <n> wrong responses?")
def wrong_responses(run: Run, _: re.Match[str]) -> Values:
    requests = requests_in(run, 0, load_end(run), load_end(run), is_fault=False)
    yield (
        sum(
            request.failure == "rejected"
            and 200 <= ((request.call.completion or {}).get("value") or 0) < 300
            and request.end - due(request.call) <= timeout_of(run, request.call)
            for request in requests
        ),
    )


@rule(PERIOD + "no request was counted")
def nothing(run: Run, match: re.Match[str]) -> Values:
    if not any(request.served or request.failure for request in _period(run, match[1])):
        yield (match[1],)


@rule(PERIOD + ".*; <n> more were not served")
def unlisted(run: Run, match: re.Match[str]) -> Values:
    yield match[1], sum(not (request.served or request.failure) for request in _period(run, match[1]))


@rule(PERIOD + ".*; p99 was <time>")
def p99(run: Run, match: re.Match[str]) -> Values:
    if requests := _period(run, match[1]):
        yield match[1], format_duration(p99_ns(requests))


@rule(r"^Only (.+) failed\.$")
def endpoints(run: Run, _: re.Match[str]) -> Values:
    for fault in run.faults if _of_service(run) else ():
        if failed := sorted(
            {request.call.invoke["key"] for request in _under(run, fault) if request.failure}
        ):
            yield (" and ".join(filter(None, (", ".join(failed[:-1]), failed[-1]))),)


@rule(r"^No request succeeded from <time> to <time>")
def outage(run: Run, _: re.Match[str]) -> Values:
    for fault in run.faults:
        end = min(fault.end, load_end(run))
        requests = _since_onset(run, fault)
        served = sorted(request.end for request in requests if request.served and request.end < end)
        pairs = zip([fault.start, *served], [*served, end], strict=True)
        yield tuple(map(format_time, max(pairs, key=lambda pair: pair[1] - pair[0])))


@rule(r'The first error was "(.*?)…?"\.$')
def first_error(run: Run, match: re.Match[str]) -> Values:
    errors = ((call.completion or {}).get("error", "") for call in run.calls)
    if any(error.startswith(match[1]) for error in errors):
        yield (match[1],)


def _slow(run: Run) -> int:
    start = math.ceil(start_up_end(run) / 10**8) / 10
    before = _period(run, f"From {start} s until the first fault")
    longest = nanoseconds(_spec(run)["requestTimeout"])
    prompt = (request for request in before if timeout_of(run, request.call) <= longest)
    times = sorted(request.end - due(request.call) for request in prompt if request.timed)
    if not times:
        return 10**8
    usual = times[math.ceil(len(times) * 95 / 100) - 1]
    return max(2 * usual, usual + 10**8)


def _ends_of_silences(run: Run, fault: Fault, end: int) -> list[int]:
    """When an endpoint was used again after 3 s or more; `end` if one of its users never did."""
    starts_by_subject: dict[tuple[str | None, int | None], list[int]] = {}
    for call in run.calls:
        endpoint, user = call.invoke.get("key"), call.invoke.get("session", call.invoke["process"])
        for subject in ((endpoint, None), (endpoint, user)):
            if call.start < fault.start:
                starts_by_subject.setdefault(subject, [fault.end])
            elif fault.end < call.start < end:
                starts_by_subject.get(subject, []).append(call.start)
    pairs = (pair for starts in starts_by_subject.values() for pair in pairwise([*starts, end]))
    return [later for earlier, later in pairs if later - earlier >= 3 * 10**9]


@rule(r"^The service .* <time> after the fault ended")
def recovery(run: Run, match: re.Match[str]) -> Values:
    """Yields the times at which the symptoms may have ended.

    Errors and slowness end with a request that failed or was slow. Low throughput ends with a whole second,
    or with the load.
    """
    for fault in run.faults:
        end = min([load_end(run), *(other.start for other in run.faults if other.start > fault.end)])
        if match.string.endswith("than before."):
            yield from ((format_duration(ns),) for ns in (*range(0, end - fault.end, 10**9), end - fault.end))
        yield from ((format_duration(ns - fault.end),) for ns in _ends_of_silences(run, fault, end))
        slow = _slow(run)
        for request in requests_in(run, fault.end, end, end, is_fault=True):
            if request.failure or request.end - due(request.call) > slow:
                yield (format_duration(request.end - fault.end),)


@rule(r"but <n> requests? from the fault never ended")
def unanswered(run: Run, _: re.Match[str]) -> Values:
    for fault in run.faults:
        end = min([load_end(run), *(other.start for other in run.faults if other.start > fault.end)])
        requests = requests_in(run, fault.end, end, end, is_fault=True)
        yield (f"{sum(request.call.start < fault.end and request.end >= end for request in requests):,}",)


@rule(r"^The service .* requests took longer than <time>")
def slow(run: Run, _: re.Match[str]) -> Values:
    yield (format_duration(_slow(run)),)


def _users(run: Run, field: str) -> int:
    (report,) = (line["value"] for line in run.history if line["f"] == "users")
    return sum(user_class[field] for user_class in report["classes"])


@rule(r"^<n> users? ran, and none ended early")
def all_users(run: Run, _: re.Match[str]) -> Values:
    if not _users(run, "died") + _users(run, "stopped"):
        yield (_users(run, "started"),)


@rule(r"^<n> users? ran, of whom the shape took <n> away")
def dismissed_users(run: Run, _: re.Match[str]) -> Values:
    started = _users(run, "started")
    yield started, started - sum(_users(run, field) for field in ("running", "died", "stopped"))


@rule(r"^<n> of <n> users? (died|stopped) ")
def ended_users(run: Run, match: re.Match[str]) -> Values:
    yield _users(run, match[3]), _users(run, "started"), match[3]


@rule(r"^The Locust file raised (\w+) (once|[\d,]+ times), in ([^,]+?)(?:, line (\d+))?\.$")
def exceptions(run: Run, _: re.Match[str]) -> Values:
    counts: Counter[tuple[str, str, int | None]] = Counter()
    for report in (line["value"] for line in run.history if line["f"] == "users"):
        for exception in report["exceptions"]:
            counts[exception["type"], exception["file"], exception["line"]] += exception["count"]
    for (kind, file, line), count in counts.items():
        yield kind, "once" if count == 1 else f"{count:,} times", file, line and str(line)
