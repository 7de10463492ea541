"""Sentences that count many pods by their workloads instead of naming them."""

import re
from collections import Counter, defaultdict
from collections.abc import Collection, Iterator, Mapping

from .files import Run
from .rules import Values, format_duration, format_time, rule

MAX_NAMED_PODS, MAX_WORKLOADS = 12, 6
COUNTED = r"\d{2,} pods (?:of [\w-]+(?:\.[\w-]+)*|\([^)]*\))"


def join_names(words: list[str]) -> str:
    return " and ".join(filter(None, (", ".join(words[:-1]), words[-1])))


def describe_pods(pods: Collection[str], workloads: Mapping[str, str]) -> str:
    if len(pods) <= MAX_NAMED_PODS:
        return join_names(sorted(pods))
    counts = sorted(Counter(workloads[pod] for pod in pods if pod in workloads).items())[:MAX_WORKLOADS]
    if [count for _, count in counts] == [len(pods)]:
        return f"{len(pods)} pods of {counts[0][0]}"
    others = len(pods) - sum(count for _, count in counts)
    parts = [f"{count} of {name}" for name, count in counts] + [f"{others} more"] * bool(others)
    return f"{len(pods)} pods ({join_names(parts)})"


def _treated_alike(run: Run) -> Iterator[Collection[str]]:
    """Yields the sides of cuts, and the pods that a fault hit at the same time."""
    for fault in run.record["faults"]:
        unheard, sides, hit = defaultdict(set), defaultdict(set), defaultdict(set)
        for edge in fault.get("cutEdges", ()):
            unheard[edge["source"]].add(edge["target"])
        for source, targets in unheard.items():
            sides[frozenset(targets)].add(source)
        for event in run.of_type("MemberHit"):
            hit[event["subject"], format_time(event["timeNs"])].add(event["detail"])
        yield from (*sides, *sides.values(), *hit.values(), fault.get("pods") or ())


@rule(rf"({COUNTED})")
def counted(run: Run, match: re.Match[str]) -> Values:
    for pods in _treated_alike(run):
        if len(pods) > MAX_NAMED_PODS:
            yield (describe_pods(pods, run.record["workloads"]),)
    if re.search(r"^By |; the fault lasted for ", match.string):  # `replacement.py` recounts these.
        yield match.groups()


@rule(rf"^At <time> (?=.*{COUNTED}).*(?:cut off from|could not talk to|paused|killed).* for <time>")
def when(run: Run, _: re.Match[str]) -> Values:
    for fault in run.faults:
        hits = (e["timeNs"] for e in run.of_type("MemberHit") if e["subject"] == fault.event["subject"])
        yield from (
            (format_time(start), format_duration(fault.end - start)) for start in (fault.start, *hits)
        )
