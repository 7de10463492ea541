"""Majorities, elections and stepping down."""

import re
from collections.abc import Iterator

from .faults import members, periods, reachable
from .files import Json, Run
from .rules import Values, format_duration, format_time, rule, split_names


def elections(run: Run, after: int) -> list[Json]:
    return [e for e in run.of_type("LeaderElected") if e["timeNs"] > after and e.get("weight") != "detail"]


def voters(run: Run) -> set[str]:
    return {member for member in members(run) if "-acceptor-" in member} or members(run)


def step_downs(run: Run, member: str) -> Iterator[Json]:
    leads = False
    for event in run.events:
        if event.get("subject") != member:
            continue
        demoted = (
            event["type"] == "RoleChanged" and event.get("role") != "leader" and event.get("leader") != member
        )
        if demoted or event["type"] in ("Started", "LeaderLost", "LeaderElected"):
            if leads:
                yield event
            leads = event["type"] == "LeaderElected"


@rule(r"<name> could reach <n> of the <n> members")
def reach(run: Run, match: re.Match[str]) -> Values:
    for fault in run.faults:
        yield match[1], len(reachable(run, match[1], fault.start) & voters(run)), len(voters(run))


@rule(r"<n> on the side of <name>")
def votes_of_a_side(run: Run, match: re.Match[str]) -> Values:
    return [(len(reachable(run, match[2], fault.start) & voters(run)), match[2]) for fault in run.faults]


@rule(r"^Of the <n> votes")
def votes(run: Run, _: re.Match[str]) -> Values:
    yield (len(voters(run)),)


@rule(r"(?:every decision|electing a leader) needs a majority of <n>")
def majority(run: Run, _: re.Match[str]) -> Values:
    yield (len(voters(run)) // 2 + 1,)


@rule(r"^<name> (?:became|took over from \S+ as) \D+ <time> after the fault (began|ended)")
def elected(run: Run, match: re.Match[str]) -> Values:
    for fault in run.faults:
        since = fault.start if match[3] == "began" else fault.end
        for first in elections(run, since)[:1]:
            yield first["subject"], format_duration(first["timeNs"] - since), match[3]


@rule(r"^<name> took over from <name> as primary of <name> <time> after the fault began")
def elected_in_a_shard(run: Run, match: re.Match[str]) -> Values:
    own = [event for event in run.of_type("LeaderElected") if event.get("facts", {}).get("shard") == match[3]]
    for fault in run.faults:
        for old in [event["subject"] for event in own if event["timeNs"] < fault.start][-1:]:
            for new in [e for e in own if e["timeNs"] >= fault.start and e["subject"] != old][:1]:
                yield new["subject"], old, match[3], format_duration(new["timeNs"] - fault.start)


@rule(r"^<n> more elections? followed")
def more_elections(run: Run, _: re.Match[str]) -> Values:
    for period in periods(run):
        yield (len(elections(run, period.start)) - len(elections(run, period.end)) - 1,)


@rule(r"^<name> stepped down <time> after the fault began")
def stepped_down(run: Run, match: re.Match[str]) -> Values:
    for fault in run.faults:
        for event in [e for e in step_downs(run, match[1]) if e["timeNs"] > fault.start][:1]:
            yield match[1], format_duration(event["timeNs"] - fault.start)


@rule(r"<name> did not step down until <time>")
def stepped_down_late(run: Run, match: re.Match[str]) -> Values:
    return [(match[1], format_time(event["timeNs"])) for event in step_downs(run, match[1])]


@rule(r"^<name> still had a majority, .* higher term \((\d+)\)")
def disrupted(run: Run, match: re.Match[str]) -> Values:
    return [(match[1], str(event.get("term"))) for event in step_downs(run, match[1])]


@rule(r"^Within <time> of the fault's end, <names> learned that <name> was")
def learned(run: Run, match: re.Match[str]) -> Values:
    for fault in run.faults:
        known = [
            e for e in run.of_type("LeaderKnown") if e.get("leader") == match[3] and e["timeNs"] >= fault.end
        ]
        times_by_member: list[list[int]] = []
        for member in split_names(match[2]):
            times = [event["timeNs"] for event in known if event["subject"] == member]
            times_by_member.append(times)
        if all(times_by_member):
            yield format_duration(max(map(min, times_by_member)) - fault.end), match[2], match[3]


@rule(r"the (?:others|other members) followed <name> from <time> on")
def followed(run: Run, _: re.Match[str]) -> Values:
    return [(event["subject"], format_time(event["timeNs"])) for event in run.of_type("LeaderElected")]
