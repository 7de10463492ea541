"""Panels that show what each honest member of a Byzantine group received, and the quorum that it has."""

from collections.abc import Iterable

from faultlab.sim.hosted.simulation import HostedSimulation
from faultlab.systems.byzantine.messages import Kind
from faultlab.systems.byzantine.protocol import Replica
from faultlab_course.mechanism import Cell, Panel, Quorum, Quorums, Row, Table, Tone, Vote, make_row


def build_byzantine_panels(simulation: HostedSimulation) -> tuple[Panel, ...]:
    """Returns a table of the honest members' state, and the signed statements that each has collected.

    What a liar believes explains nothing.
    """
    liars = simulation.settings.select_liars(tuple(simulation.machines))
    honest: list[Replica] = [protocol for name, protocol in simulation.protocols.items() if name not in liars]
    tone = get_decision_tone(honest)
    return (
        Table(
            title="Honest members",
            columns=("member", "view", "was proposed", "prepared", "decided"),
            rows=tuple(_build_member_row(replica, tone) for replica in honest),
        ),
        Quorums(
            title="Signed statements that each has collected",
            quorums=tuple(quorum for replica in honest if (quorum := _build_latest_quorum(replica, liars))),
        ),
    )


def get_decision_tone(honest: Iterable[Replica]) -> Tone:
    """Returns the colour of the honest members' decisions, which are good only while they agree."""
    values = {replica.durable.committed[0].value for replica in honest if replica.durable.committed}
    return "good" if len(values) <= 1 else "bad"


def _get_signed_values(replica: Replica, kind: Kind, view: int, signer: str) -> list[str]:
    """Returns the values that the replica has seen `signer` sign, for one kind of statement and one view."""
    # `log` makes an entry for every key that is looked up, which would change the order of its repeats.
    statements = replica.log.get((kind, view), {})
    return [value.decode() for member, value in statements if member == signer]


def _build_member_row(replica: Replica, decision_tone: Tone) -> Row:
    """Returns a row with a replica's view, the primary's proposals, and its prepared and decided values."""
    durable = replica.durable
    proposals = _get_signed_values(replica, "PRE-PREPARE", durable.view, replica.primary(durable.view))
    prepared = durable.prepared[0].value.decode() if durable.prepared else "no"
    decided = Cell(text="no")
    if durable.committed:
        decided = Cell(text=durable.committed[0].value.decode(), tone=decision_tone)
    return make_row(replica.name, str(durable.view), " and ".join(proposals) or "nothing", prepared, decided)


def _build_latest_quorum(replica: Replica, liars: tuple[str, ...]) -> Quorum | None:
    """Returns which members signed the statement that decided, or else the member's latest statement.

    Returns None if the member has neither decided nor sent a statement.
    """
    statements = replica.durable.committed or replica.durable.sent
    if not statements:
        return None
    latest = statements[-1]
    value = latest.value.decode()
    votes: list[Vote] = []
    for member in replica.members:
        signed = _get_signed_values(replica, latest.kind, latest.view, member)
        # Members that leave a view agree on that, whatever each has prepared.
        agrees = bool(signed) if latest.kind == "VIEW-CHANGE" else value in signed
        remarks = ["liar"] if member in liars else []
        if latest.kind != "VIEW-CHANGE" and signed not in ([], [value]):
            remarks.append(f"signed {' and '.join(signed)}")
        text = ", ".join(remarks)
        if agrees:
            votes.append(Vote(member=member, answer="yes", text=text))
        else:
            votes.append(Vote(member=member, answer="no" if signed else "none", text=text))
    about = f"to view {latest.view}" if latest.kind == "VIEW-CHANGE" else value
    return Quorum(name=f"{replica.name}, {latest.kind} {about}", needed=replica.quorum, votes=tuple(votes))
