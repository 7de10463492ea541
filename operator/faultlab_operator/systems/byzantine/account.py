"""Checks agreement, and tells who was told what and who decided what. Pure."""

from collections.abc import Iterator, Mapping, Sequence

from faultlab.contract.byzantine_quorums import safe_quorum, tolerated
from faultlab.contract.run import RunEvent, TableRecord
from faultlab_operator.common.formatting import names
from faultlab_operator.systems.contract import Account, Finding, Sentence, SystemRun


def _by_member(events: Sequence[RunEvent], kind: str) -> dict[str, list[RunEvent]]:
    found: dict[str, list[RunEvent]] = {}
    for event in events:
        if event.type == kind:
            found.setdefault(str(event.subject), []).append(event)
    return dict(sorted(found.items()))


def _camps(events: Sequence[RunEvent]) -> list[list[RunEvent]]:
    """Groups the decisions of the members that never lied by value."""
    liars = _by_member(events, "Lies")
    camps: dict[str | None, list[RunEvent]] = {}
    for member, decisions in _by_member(events, "Decided").items():
        for event in decisions if member not in liars else ():
            camps.setdefault(event.detail, []).append(event)
    return list(camps.values())


def _who(events: Sequence[RunEvent]) -> str:
    return names([str(event.subject) for event in events])


def _signers(decision: RunEvent) -> list[str]:
    return decision.message.rpartition(" on the commits of ")[2].split(", ")


def honest_members_agree(events: Sequence[RunEvent]) -> tuple[int, Finding | None]:
    """Two `Decided` with different values, from members that never lied."""
    camps = _camps(events)
    count = sum(map(len, camps))
    if len(camps) < 2:
        return count, None
    decided = "; ".join(f"{_who(camp)} decided {camp[0].detail}" for camp in camps)
    return count, (f"honest members disagree: {decided}", [camp[0] for camp in camps])


def account(run: SystemRun) -> Account:
    """The sentences say what happened and why, and the tables have the values and the signed messages."""
    camps, liars = _camps(run.events), list(_by_member(run.events, "Lies"))
    if not camps:
        waited = run.settings.get("waitForLie") and not liars
        why = ": with waitForLie the group takes proposals only once a member lies" if waited else ""
        return Account(story=(f"No honest member decided a value{why}.",))
    if len(camps) == 1:
        although = f", although {names(liars)} lied" if liars else ""
        headline = f"The honest members agreed{although}: {_who(camps[0])} decided the same value."
    else:
        headline = f"The group forked: {_who(camps[0])} decided one value, and {_who(camps[1])} another."
    story = [headline, *_explanations(run, camps, liars)]
    tables = (_decisions(run.events), _evidence(run.events), _sizes(run.settings, len(liars)))
    waits = Sentence(0, "Until a member lied, the group refused all proposals on purpose (waitForLie).")
    return Account(
        story=tuple(story),
        headline=(headline,),
        tables=tuple(each for each in tables if each.rows),
        timed=(waits,) if run.settings.get("waitForLie") else (),
    )


def _explanations(run: SystemRun, camps: Sequence[Sequence[RunEvent]], liars: Sequence[str]) -> Iterator[str]:
    accepted = {(each.term, each.detail) for each in run.events if each.type == "Accepted"}
    if len(accepted) > len({view for view, _ in accepted}):
        yield "The primary, the member that proposes, sent different values to different members."
    if any(each.type == "ViewChanged" for each in run.events):
        yield "Members waited in vain for a decision, and asked for the next primary (a view change)."
    if len(camps) < 2:
        misled = [
            member
            for member, own in _by_member(run.events, "Accepted").items()
            if member not in liars and any(each.detail != camps[0][0].detail for each in own)
        ]
        if misled:
            yield f"{names(misled)} had accepted another value, but no quorum committed that one."
        return
    shared = sorted(set(_signers(camps[0][0])) & set(_signers(camps[1][0])))
    if shared and set(shared) <= set(liars):
        yield (
            f"Each side had a quorum of signed votes. The two quorums shared only {names(shared)}, who "
            "voted for both values; an honest member in both would have prevented the fork."
        )
    members = int(run.settings.get("members", 4))
    if len(liars) > tolerated(members):
        yield "More members lied than a group of this size tolerates."
    if (run.settings.get("quorum") or members) < safe_quorum(members):
        yield "The quorum was too small: a majority is enough against crashes, but not against lies."


def _decisions(events: Sequence[RunEvent]) -> TableRecord:
    lies, accepted, decided = (_by_member(events, kind) for kind in ("Lies", "Accepted", "Decided"))
    rows = [
        (
            f"{member} (liar)" if member in lies else member,
            ", ".join(f"{each.detail} in view {each.term}" for each in accepted.get(member, ())) or "nothing",
            str(decided[member][0].detail) if member in decided else "nothing",
            ", ".join(each.rpartition("-")[2] for one in decided.get(member, ()) for each in _signers(one)),
        )
        for member in sorted({*lies, *accepted, *decided})
    ]
    return TableRecord(
        "Who decided what", ("member", "accepted", "decided", "on the votes of members"), tuple(rows)
    )


def _evidence(events: Sequence[RunEvent]) -> TableRecord:
    first: dict[str, RunEvent] = {}
    for event in events:
        if event.type == "LieProven":
            first.setdefault(str(event.detail), event)
    rows = [
        (
            *about.split(" "),
            event.message.partition(": it signed ")[2].replace(f", by {about.split()[0]}", ""),
        )
        for about, event in sorted(first.items())
    ]
    return TableRecord("Lies proven by two signed messages", ("liar", "lie", "it signed"), tuple(rows))


def _sizes(settings: Mapping[str, int], liars: int) -> TableRecord:
    members = int(settings.get("members", 4))
    safe = safe_quorum(members)
    rows = (
        ("liars", str(liars), f"at most {tolerated(members)}"),
        ("quorum", str(settings.get("quorum") or safe), f"at least {safe}"),
    )
    return TableRecord(f"What {members} members need to be safe", ("", "this run", "safe"), rows)
