"""Panels that show the promised and accepted ballots of Paxos, and the proposers' majorities."""

from collections.abc import Collection, Mapping
from typing import NamedTuple

from msgspec.structs import replace

from faultlab.sim.hosted.simulation import HostedSimulation
from faultlab.systems.paxos.protocol import Ballot, DurableState, Learner, Proposer
from faultlab_course.mechanism import Cell, Panel, Quorum, Quorums, Row, Table, Tone, Vote, make_row

_NONE = "none"
_REPLY_PENDING = "has accepted, but its reply has not arrived"


class Promised(NamedTuple):
    """The highest ballot that an acceptor has promised, and the last that it accepted in spite of one."""

    ballot: Ballot = (0, "")
    broken_by: Ballot | None = None


def build_paxos_panels(
    simulation: HostedSimulation, promises: Mapping[str, Promised], *, forgets: bool
) -> tuple[Panel, ...]:
    """Returns the acceptors' and the proposers' state. A member that is down shows what is on its disk.

    `promises` has what each acceptor has promised, even if it `forgets` that.
    """
    acceptors: list[Row] = []
    proposers: list[Row] = []
    quorums: list[Quorum] = []
    states: dict[str, DurableState] = {}
    for name, protocol in simulation.protocols.items():
        is_up = simulation.machines[name].process is not None
        states[name] = protocol.durable if is_up else simulation.get_final_states()[name].durable
    for name, protocol in simulation.protocols.items():
        is_up = simulation.machines[name].process is not None
        durable = states[name]
        if simulation.roles[name] == "acceptor":
            acceptors.append(_build_acceptor_row(name, durable, promises.get(name, Promised())))
        elif isinstance(protocol, Proposer) and is_up:
            proposers.append(_build_proposer_row(protocol, get_chosen_tone(simulation)))
            quorums += _build_quorums(protocol, states)
        elif isinstance(protocol, Proposer):
            proposers.append(make_row(name, format_ballot(durable.ballot), Cell(text="down", tone="bad"), ""))
    rule = "An acceptor refuses ballots below its promise."
    if forgets:
        rule = "These acceptors forget their promises, and so accept lower ballots too."
    return (
        Table(
            title="Acceptors",
            note=f"A ballot is written as a round, a dot, and the proposer's number. {rule}",
            columns=("member", "promised ballot", "accepted ballot", "accepted value"),
            rows=tuple(acceptors),
        ),
        Table(
            title="Proposers",
            columns=("member", "ballot", "proposes", "knows as chosen"),
            rows=tuple(proposers),
        ),
        Quorums(title="Majorities", quorums=tuple(quorums)),
    )


def hide_acceptances(panel: Panel, proposer: str, acceptors: Collection[str]) -> Panel:
    """Returns the panel as it is before the proposer has the replies of these acceptors to its Accept."""
    if not isinstance(panel, Quorums):
        return panel
    quorums = []
    for quorum in panel.quorums:
        votes = list(quorum.votes)
        for index, vote in enumerate(votes):
            is_acceptance = vote.answer == "yes" and quorum.name.startswith(f"{proposer}, Accepted")
            if is_acceptance and vote.member in acceptors:
                votes[index] = Vote(member=vote.member, answer="none", text=_REPLY_PENDING)
        quorums.append(replace(quorum, votes=tuple(votes)))
    return replace(panel, quorums=tuple(quorums))


def get_chosen_tone(simulation: HostedSimulation) -> Tone:
    """Returns the colour of a chosen value, which is good only while no member has learned another."""
    learned = {protocol.chosen for protocol in simulation.protocols.values() if isinstance(protocol, Learner)}
    return "good" if len(learned - {None}) <= 1 else "bad"


def format_ballot(ballot: Ballot) -> str:
    """Returns a ballot as its round and its proposer's number: `2.1` is higher than `2.0`."""
    return f"{ballot[0]}.{ballot[1].rpartition('-')[2]}" if ballot[0] else _NONE


def _format_value(value: bytes | None) -> str:
    """Returns a value as text, or a placeholder for None."""
    return _NONE if value is None else value.decode(errors="replace")


def _build_acceptor_row(name: str, durable: DurableState, promised: Promised) -> Row:
    """Returns a row with an acceptor's promised ballot, accepted ballot and accepted value."""
    value = Cell(text=_format_value(durable.value), tone="plain" if durable.value is None else "main")
    accepted = Cell(text=format_ballot(durable.accepted))
    if promised.broken_by == durable.accepted:
        accepted = Cell(text=accepted.text, detail="below its promise", tone="bad")
    elif promised.broken_by is not None:
        detail = f"broke its promise by accepting {format_ballot(promised.broken_by)}"
        accepted = Cell(text=accepted.text, detail=detail, tone="warn")
    return make_row(name, format_ballot(max(durable.ballot, promised.ballot)), accepted, value)


def _build_proposer_row(proposer: Proposer, chosen_tone: Tone) -> Row:
    """Returns a row with a proposer's ballot, any higher ballot, and its proposed and chosen values."""
    ballot = Cell(text=format_ballot(proposer.durable.ballot))
    if proposer.highest > proposer.durable.ballot:
        ballot = Cell(text=ballot.text, detail=f"outbid by {format_ballot(proposer.highest)}", tone="warn")
    requested_values = [
        value for value in (proposer.clients | proposer.waiting).values() if value is not None
    ]
    proposes = Cell(
        text=_format_value(proposer.proposed),
        detail=f"its client wants {_format_value(requested_values[0])}" if requested_values else "",
    )
    chosen = Cell(
        text=_format_value(proposer.chosen), tone="plain" if proposer.chosen is None else chosen_tone
    )
    return make_row(proposer.name, ballot, proposes, chosen)


def _build_quorums(proposer: Proposer, acceptors: Mapping[str, DurableState]) -> list[Quorum]:
    """Returns the answers to the proposer's current ballot: of phase 1, and then also of phase 2.

    The list is empty if the proposer has neither a waiting client nor a promise.
    """
    ballot = proposer.durable.ballot
    if not proposer.clients and not proposer.promises:
        return []
    promises: list[Vote] = []
    acceptances: list[Vote] = []
    for acceptor in proposer.group["acceptor"]:
        promise = proposer.promises.get(acceptor)
        if promise is None:
            promises.append(Vote(member=acceptor, answer="none"))
        elif promise.value is None:
            promises.append(Vote(member=acceptor, answer="yes", text="had no value"))
        else:
            reported = f"had {_format_value(promise.value)} from {format_ballot(promise.accepted)}"
            promises.append(Vote(member=acceptor, answer="yes", text=reported))
        accepted = proposer.accepted.get(acceptor, (0, ""))
        later = f"now at {format_ballot(accepted)}" if accepted > ballot else ""
        durable = acceptors[acceptor]
        if not later and accepted != ballot == durable.accepted:
            later = _REPLY_PENDING
        acceptances.append(Vote(member=acceptor, answer="yes" if accepted == ballot else "none", text=later))
    name = proposer.name
    number = format_ballot(ballot)
    quorums = [Quorum(name=f"{name}, Promise {number}", needed=proposer.majority, votes=tuple(promises))]
    if proposer.proposed is not None:
        title = f"{name}, Accepted {number} ({_format_value(proposer.proposed)})"
        quorums.append(Quorum(name=title, needed=proposer.majority, votes=tuple(acceptances)))
    return quorums
