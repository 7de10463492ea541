"""Checks agreement, and reports which values each member accepted and decided. Pure."""

from collections.abc import Iterator, Mapping, Sequence
from typing import NamedTuple

from faultlab.contract.byzantine import max_faulty, safe_quorum
from faultlab.contract.facts import Facts, with_facts
from faultlab.contract.facts.byzantine import Acceptance, Decision, ProvenLie
from faultlab.contract.run import RunEvent, TableRecord
from faultlab.contract.summary import Damage, Figure
from faultlab.text import format_count, join_names
from faultlab_operator.systems.checks import CheckOutcome, Violation
from faultlab_operator.systems.contract import ReportSection, Sentence, SystemRun

type _Decided = tuple[RunEvent, Decision]


class _Faction(NamedTuple):
    """The members that never lied and decided one value."""

    value: str
    decisions: list[_Decided]

    @property
    def member_names(self) -> str:
        """The names of the faction's members, joined for a sentence."""
        return join_names([str(event.subject) for event, _ in self.decisions])

    @property
    def signers(self) -> tuple[str, ...]:
        """The quorum on whose votes its first member decided."""
        return self.decisions[0][1].signers


def _group_by_member[FactsT: Facts](
    events: Sequence[RunEvent], kind: type[FactsT]
) -> dict[str, list[tuple[RunEvent, FactsT]]]:
    """Returns the events that carry facts of this kind, with those facts, by member in order of name."""
    grouped: dict[str, list[tuple[RunEvent, FactsT]]] = {}
    for event, facts in with_facts(events, kind):
        grouped.setdefault(str(event.subject), []).append((event, facts))
    return dict(sorted(grouped.items()))


def _find_liars(events: Sequence[RunEvent]) -> list[str]:
    """Returns the sorted names of the members that reported a `Lies` event."""
    return sorted({str(event.subject) for event in events if event.type == "Lies"})


def _find_factions(events: Sequence[RunEvent]) -> list[_Faction]:
    """Groups the decisions of the members that never lied by value."""
    liars = _find_liars(events)
    by_value: dict[str, list[_Decided]] = {}
    for member, decisions in _group_by_member(events, Decision).items():
        if member not in liars:
            for event, decision in decisions:
                by_value.setdefault(decision.value, []).append((event, decision))
    return [_Faction(value, decisions) for value, decisions in by_value.items()]


def check_honest_members_agree(events: Sequence[RunEvent]) -> CheckOutcome:
    """Reports a violation if members that never lied decided different values.

    A figure always gives the number of values.
    """
    factions = _find_factions(events)
    decided: list[RunEvent] = []
    first_times_ns: list[int] = []
    for faction in factions:
        decided += [event for event, _ in faction.decisions]
        first_times_ns.append(min(event.time_ns or 0 for event, _ in faction.decisions))
    figures = (Figure("valuesDecided", "Values that honest members decided", len(factions)),)
    if len(factions) < 2:
        return CheckOutcome(len(decided), figures=figures)
    members = len({event.subject for event in decided})
    clause = f"{format_count(members, 'honest member')} decided {len(factions)} different values"
    # The first value to be decided is no damage yet; each further one is.
    firsts_ns = sorted(first_times_ns)
    disagreement = "; ".join(f"{faction.member_names} decided {faction.value}" for faction in factions)
    violation = Violation(
        f"honest members disagree: {disagreement}",
        [faction.decisions[0][0] for faction in factions],
        Damage(len(factions), "count", clause, tuple(firsts_ns[1:])),
    )
    return CheckOutcome(len(decided), violation, figures)


def build_report_section(run: SystemRun) -> ReportSection:
    """Returns the report's section: what happened and why, with tables of the values and signed messages."""
    factions = _find_factions(run.events)
    liars = _find_liars(run.events)
    if not factions:
        waited = run.settings.get("waitForLie") and not liars
        why = ": with waitForLie the group takes proposals only once a member lies" if waited else ""
        nothing = (f"No honest member decided a value{why}.",)
        return ReportSection(story=nothing, headline=nothing, figures=_build_figures(run, liars))
    happenings = list(_describe_events(run.events))
    if len(factions) == 1:
        although = f", although {join_names(liars)} lied" if liars else ""
        result = f"The honest members agreed{although}: {factions[0].member_names} decided the same value."
        reasons = list(_explain_agreement(run.events, factions[0], liars))
    else:
        result = (
            f"The group forked: {factions[0].member_names} decided one value, "
            f"and {factions[1].member_names} another."
        )
        reasons = list(_explain_fork(run.settings, factions, liars))
    tables = (
        _build_decisions_table(run.events),
        _build_evidence_table(run.events),
        _build_safety_table(run.settings, len(liars)),
    )
    waits = Sentence(0, "Until a member lied, the group refused all proposals on purpose (waitForLie).")
    return ReportSection(
        story=(result, *happenings, *reasons),
        # The last explanation is the deepest.
        headline=(result, *[*happenings, *reasons][-1:]),
        tables=tuple(table for table in tables if table.rows),
        timed=(waits,) if run.settings.get("waitForLie") else (),
        figures=_build_figures(run, liars),
    )


def _count_tolerated_liars(settings: Mapping[str, int]) -> int:
    """Returns how many liars the group tolerates with its quorum.

    Two quorums must share an honest member, so small quorums tolerate fewer liars than the size allows.
    """
    members = _get_group_size(settings)
    shared = 2 * int(settings.get("quorum") or safe_quorum(members)) - members
    return max(0, min(max_faulty(members), shared - 1))


def _build_figures(run: SystemRun, liars: Sequence[str]) -> tuple[Figure, ...]:
    """Returns the numbers of actual, tolerated and proven liars, and of honest members' view changes."""
    proven = {proof.liar for _, proof in with_facts(run.events, ProvenLie)}
    views = {event.term for event in run.events if event.type == "ViewChanged" and event.subject not in liars}
    return (
        Figure("liars", "Members that lied", len(liars)),
        Figure("liarsTolerated", "Liars that the group tolerates", _count_tolerated_liars(run.settings)),
        Figure("liarsProven", "Liars proven by their signatures", len(proven)),
        Figure("viewChanges", "View changes", len(views)),
    )


def _describe_events(events: Sequence[RunEvent]) -> Iterator[str]:
    """Yields a sentence if the primary equivocated, and one if the view changed."""
    accepted = {(event.term, acceptance.value) for event, acceptance in with_facts(events, Acceptance)}
    if len(accepted) > len({view for view, _ in accepted}):
        yield "The primary, the member that proposes, sent different values to different members."
    if any(event.type == "ViewChanged" for event in events):
        yield "Members waited in vain for a decision, and asked for the next primary (a view change)."


def _explain_agreement(events: Sequence[RunEvent], faction: _Faction, liars: Sequence[str]) -> Iterator[str]:
    """Yields a sentence that names the honest members that accepted another value than the decided one, if
    any.
    """
    misled: list[str] = []
    for member, acceptances in _group_by_member(events, Acceptance).items():
        if member not in liars and any(acceptance.value != faction.value for _, acceptance in acceptances):
            misled.append(member)
    if misled:
        yield f"{join_names(misled)} had accepted another value, but no quorum committed that one."


def _explain_fork(
    settings: Mapping[str, int], factions: Sequence[_Faction], liars: Sequence[str]
) -> Iterator[str]:
    """Yields the reasons why honest members decided differently: quorums that shared only liars, too many
    liars, or too small a quorum.
    """
    shared = sorted(set(factions[0].signers) & set(factions[1].signers))
    if shared and set(shared) <= set(liars):
        yield (
            f"Each side had a quorum of signed votes. The two quorums shared only {join_names(shared)}, who "
            "voted for both values; an honest member in both would have prevented the fork."
        )
    members = _get_group_size(settings)
    if len(liars) > max_faulty(members):
        yield "More members lied than a group of this size tolerates."
    if (settings.get("quorum") or members) < safe_quorum(members):
        yield "The quorum was too small: a majority is enough against crashes, but not against lies."


def _build_decisions_table(events: Sequence[RunEvent]) -> TableRecord:
    """Returns a table of what each member accepted and decided, and on whose votes."""
    liars = _find_liars(events)
    accepted = _group_by_member(events, Acceptance)
    decided = _group_by_member(events, Decision)
    rows = []
    for member in sorted({*liars, *accepted, *decided}):
        values = [
            f"{acceptance.value} in view {event.term}" for event, acceptance in accepted.get(member, ())
        ]
        decisions = [decision for _, decision in decided.get(member, ())]
        # Only the members' indexes, because whole names would not fit.
        votes: list[str] = []
        for decision in decisions:
            votes += [signer.rpartition("-")[2] for signer in decision.signers]
        rows.append(
            (
                f"{member} (liar)" if member in liars else member,
                ", ".join(values) or "nothing",
                decisions[0].value if decisions else "nothing",
                ", ".join(votes),
            )
        )
    return TableRecord(
        "Who decided what", ("member", "accepted", "decided", "on the votes of members"), tuple(rows)
    )


def _build_evidence_table(events: Sequence[RunEvent]) -> TableRecord:
    """Returns a table of each proven lie, with its liar and the signed statements that prove it."""
    first: dict[tuple[str, str], str] = {}
    for _, proof in with_facts(events, ProvenLie):
        first.setdefault((proof.liar, proof.lie), " and ".join(proof.statements))
    rows = tuple((liar, lie, signed) for (liar, lie), signed in sorted(first.items()))
    return TableRecord("Lies proven by two signed messages", ("liar", "lie", "it signed"), rows)


def _get_group_size(settings: Mapping[str, int]) -> int:
    """Returns the number of members in the settings, or the default of 4."""
    return int(settings.get("members", 4))


def _build_safety_table(settings: Mapping[str, int], liars: int) -> TableRecord:
    """Returns a table that compares the run's liars and quorum with what is safe for the group's size."""
    members = _get_group_size(settings)
    safe = safe_quorum(members)
    rows = (
        ("liars", str(liars), f"at most {max_faulty(members)}"),
        ("quorum", str(settings.get("quorum") or safe), f"at least {safe}"),
    )
    return TableRecord(f"What {members} members need to be safe", ("", "this run", "safe"), rows)
