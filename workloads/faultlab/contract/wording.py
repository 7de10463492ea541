"""Supplies messages for events from members of the first release, which had none.

Since then an event comes with its sentence and its weight. Members of that release go on running, and the
files of its runs go on being read: what they leave out is added here, and nothing else belongs here.
"""

from typing import Final

import msgspec

from faultlab.contract.member import MemberEvent, Weight
from faultlab.contract.run import RunEvent

_TEMPLATES: Final = {
    "Started": "started",
    "RoleChanged": "is now {role} in term {term}",
    "LeaderLost": "lost its leader",
    "ElectionStarted": "campaigns in term {term}",
    "LeaderElected": "was elected leader in term {term}",
    "LeaderKnown": "follows {leader} in term {term}",
    "Applied": "has applied the log up to index {index}",
    "ConfigurationChanged": "counts on the members of index {index}",
    "SnapshotTaken": "has a snapshot of everything up to index {index}",
    "SnapshotInstalled": "goes on from its leader's snapshot up to index {index}",
    "SnapshotRefused": "refused the snapshot of {leader} up to index {index}",
    "LeadershipTransfer": "hands over to {leader}",
    "InvariantViolated": "found its own promise broken",
}
_WEIGHTS: Final[dict[str, Weight]] = {
    "Applied": "checkpoint",
    "Started": "detail",
    "RoleChanged": "detail",
    "LeaderKnown": "detail",
    "SnapshotTaken": "detail",
    "InvariantViolated": "alarm",
}


def add_missing_message(event: MemberEvent) -> MemberEvent:
    """Returns the event unchanged if it has a message, and otherwise with a message and a weight for its
    type.
    """
    if event.message:
        return event
    sentence = (
        f"{event.member} {_TEMPLATES.get(event.type, event.type).format_map(msgspec.structs.asdict(event))}"
    )
    message = f"{sentence} ({event.detail})" if event.detail else sentence
    return msgspec.structs.replace(event, message=message, weight=_WEIGHTS.get(event.type, "news"))


def add_missing_weight(event: RunEvent) -> RunEvent:
    """Returns the run's event unchanged if it has a weight, and otherwise with the weight for its type."""
    if event.weight is not None:
        return event
    weight = _WEIGHTS.get(event.type, "news") if event.source == "member" else "news"
    return msgspec.structs.replace(event, weight=weight)
