"""Proves that a member lies, from the statuses of the honest members. Pure."""

from collections.abc import Collection, Mapping
from functools import partial
from typing import Any, Final

from faultlab.contract.byzantine import max_faulty
from faultlab.text import join_names
from faultlab_operator.systems.contract import LieEvidence, Statuses


def _collect_from_honest(field: str, liars: Collection[str], statuses: Statuses) -> dict[str, Any]:
    """Returns the value of one status field by member, for the honest members that report it."""
    values = {name: status.get("shows", {}).get(field) for name, status in statuses.items()}
    return {name: value for name, value in values.items() if value and name not in liars}


def _prove_conflicting_signatures(
    lie: str, description: str, liar: str, liars: Collection[str], _members: int, statuses: Statuses
) -> str | None:
    """Returns a sentence if an honest member holds two conflicting messages that the liar signed, else None.

    Only members can verify signatures, so the operator relies on such a witness.
    """
    for witness, evidence in _collect_from_honest("evidence", liars, statuses).items():
        if lie in evidence.get(liar, {}):
            return f"{witness} holds two messages that {liar} signed, {description}"
    return None


def _prove_wrong_answer(liar: str, liars: Collection[str], members: int, statuses: Statuses) -> str | None:
    """Returns a sentence if honest members gave clients one value and the liar another, else None.

    The honest members that agree must outnumber the faulty ones that the group tolerates.
    """
    liar_answer = statuses.get(liar, {}).get("shows", {}).get("answer")
    answers = _collect_from_honest("answer", liars, statuses)
    for answer in answers.values():
        agreeing = [name for name, other_answer in answers.items() if other_answer == answer]
        if liar_answer and liar_answer != answer and len(agreeing) > max_faulty(members):
            return f"{join_names(agreeing)} gave clients the same value, and {liar} gave another"
    return None


def _describe_suspicion(liar: str, liars: Collection[str], members: int, statuses: Statuses) -> str | None:
    """Returns a sentence if enough honest members suspect the liar of being silent, else None."""
    suspecting = [
        name
        for name, suspects in _collect_from_honest("suspects", liars, statuses).items()
        if liar in suspects
    ]
    if len(suspecting) < min(max_faulty(members) + 1, members - len(liars)):
        return None
    return f"{join_names(suspecting)} heard nothing from {liar}, which is a suspicion and no proof of a lie"


LIES: Final[Mapping[str, LieEvidence]] = {
    "equivocate": partial(
        _prove_conflicting_signatures, "equivocate", "with different values for the same step"
    ),
    "amnesia": partial(_prove_conflicting_signatures, "amnesia", "a vote and a later denial of it"),
    "wrongValue": _prove_wrong_answer,
    "silent": _describe_suspicion,
}
