"""When faults began, how long they lasted and whom they separated."""

import re

from .files import Fault, Run
from .rules import Values, format_duration, format_time, rule, split_names


def periods(run: Run) -> list[Fault]:
    """Returns the faults, each cut short where the next fault begins."""
    shortened: list[Fault] = []
    for index, fault in enumerate(run.faults):
        later_starts = [later.start for later in run.faults[index + 1 :]]
        shortened.append(Fault(fault.start, min([fault.end, *later_starts]), fault.event))
    return shortened


def cut(fault: Fault) -> set[tuple[str, str]]:
    return set(re.findall(r"([\w-]+)→([\w-]+)", fault.event.get("detail", "")))


def members(run: Run) -> set[str]:
    """Whoever reported an event, and the numbered pods at the ends of cut links, except a load's."""
    ends: set[str] = set()
    for fault in run.faults:
        for edge in cut(fault):
            ends.update(end for end in edge if re.search(r"(?<!-load-worker)-\d+$", end))
    return ends | {event["subject"] for event in run.events if event["source"] == "member"}


def reachable(run: Run, member: str, time_ns: int) -> set[str]:
    edges: set[tuple[str, str]] = set()
    for fault in run.faults:
        if fault.start <= time_ns < fault.end:
            edges |= cut(fault)
    return {other for other in members(run) if not {(member, other), (other, member)} & edges}


@rule(r"^At <time> <names> (?:was cut off from|were cut off from|could not talk to) <names> for <time>")
def partition(run: Run, match: re.Match[str]) -> Values:
    links: set[tuple[str, str]] = set()
    for left in split_names(match[2]):
        for right in split_names(match[3]):
            links |= {(left, right), (right, left)}
    for fault in run.faults:
        if links <= cut(fault):
            yield format_time(fault.start), match[2], match[3], format_duration(fault.end - fault.start)


@rule(r"^At <time> the network was split into <n> groups for <time>")
def groups(run: Run, _: re.Match[str]) -> Values:
    for fault in run.faults:
        edges = cut(fault)
        sides: set[frozenset[str]] = set()
        for member, _other in edges:
            sides.add(frozenset(target for source, target in edges if source == member))
        yield format_time(fault.start), len(sides), format_duration(fault.end - fault.start)


@rule(r"^At <time> the network dropped .* for <time>")
def links(run: Run, _: re.Match[str]) -> Values:
    return [
        (format_time(fault.start), format_duration(fault.end - fault.start))
        for fault in run.faults
        if cut(fault)
    ]


@rule(r"^At <time> a fault began that (.*); it lasted for <time>")
def other_fault(run: Run, _: re.Match[str]) -> Values:
    for fault in run.faults:
        yield (
            format_time(fault.start),
            fault.event["message"].partition(" ")[2],
            format_duration(fault.end - fault.start),
        )


def _has_recorded(run: Run, fault: Fault, field: str, names: str) -> bool:
    """Returns whether `run.json` has exactly these names in a field of the fault."""
    (record,) = (record for record in run.record["faults"] if record["name"] == fault.event["subject"])
    return set(split_names(names)) == set(record.get(field) or ())


@rule(r"^At <time> the machines? (.*?), with (.*), (?:was|were) (?:cut off|powered off|drained) for <time>")
def node_fault(run: Run, match: re.Match[str]) -> Values:
    for fault in run.faults:
        if _has_recorded(run, fault, "nodes", match[2]) and _has_recorded(run, fault, "pods", match[3]):
            yield format_time(fault.start), match[2], match[3], format_duration(fault.end - fault.start)


@rule(r"^At <time> an outside fault stopped (.*) for <time>")
def outside_fault(run: Run, match: re.Match[str]) -> Values:
    for fault in run.faults:
        if _has_recorded(run, fault, "pods", match[2]):
            yield format_time(fault.start), match[2], format_duration(fault.end - fault.start)


_HIT = r"\w+-[\w-]+(?: \(container [\w-]+\))?"
_HITS = rf"{_HIT}(?:(?:, | and ){_HIT})*"


@rule(rf"^At <time> ({_HITS}) (?:was|were) (paused|killed)\D*(?:\d+\w\w \D*)? for <time>")
def process_fault(run: Run, match: re.Match[str]) -> Values:
    for fault in run.faults:
        hits = {
            e["detail"]: e["timeNs"]
            for e in run.of_type("MemberHit")
            if e["subject"] == fault.event["subject"]
        }
        pods = [victim.partition(" ")[0] for victim in split_names(match[2])]
        as_chosen = all(victim in fault.event["message"] for victim in split_names(match[2]) if " " in victim)
        if as_chosen and all(pod in hits and format_time(hits[pod]) == match[1] for pod in pods):
            start = min(hits[pod] for pod in pods)
            verb = "killed" if " kills " in fault.event["message"] else "paused"
            yield format_time(start), match[2], verb, format_duration(fault.end - start)


@rule(r'at the (\d+)\w\w "(\w+)" step')
def trigger(run: Run, match: re.Match[str]) -> Values:
    for fault in run.faults:
        if match[2] in fault.event["message"]:
            for nth in re.findall(r"the (\d+)(?:st|nd|rd|th) ", fault.event["message"]):
                yield nth, match[2]


@rule(r"^Measured during the fault: (.*)\.$")
def measured(run: Run, _: re.Match[str]) -> Values:
    """Only the agents can count these, so the story has to repeat what they reported."""
    return [(event["message"].partition(": ")[2],) for event in run.of_type("Measured")]


@rule(r"^A container of <name> was restarted (once|\d+ times)")
def restarts(run: Run, match: re.Match[str]) -> Values:
    for fault in run.faults:
        prefix = f"{fault.event['subject']}, {match[1]},"
        count = sum(event["subject"].startswith(prefix) for event in run.of_type("Restarted"))
        yield match[1], "once" if count == 1 else f"{count} times"


@rule(r"^At <time> .* on and off \(lifted (once|\d+ times)\)")
def flaps(run: Run, _: re.Match[str]) -> Values:
    for fault in run.faults:
        count = sum(event["subject"] == fault.event["subject"] for event in run.of_type("Lifted"))
        yield format_time(fault.start), "once" if count == 1 else f"{count} times"
