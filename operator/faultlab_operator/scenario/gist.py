"""A run in three sentences, for whoever has ten seconds. Pure."""

from typing import Final

from faultlab.contract.run import VerdictDocument
from faultlab_operator.scenario.prevention import prevention_notes
from faultlab_operator.scenario.words import names

OUTCOMES: Final = {
    "Pass": "Everything that was expected came true.",
    "Fail": "Something that was expected did not come true.",
    "Inconclusive": "This run proves nothing, neither good nor bad.",
}
PLAINLY: Final = {
    "linearizable": ("all answers that clients got were right", "clients got answers that cannot be right"),
    "promisedReads": ("reads were as new as promised", "reads were older than promised"),
    "acknowledgedWritesKept": ("nothing was lost", "writes are lost that clients were told are safe"),
    "freshReads": ("no read was out of date", "reads were out of date"),
    "leaderChanged": ("another member took over", "no other member took over"),
    "leaderUnchanged": ("the leader stayed in office", "the leader had to go"),
    "failover": ("the takeover was fast", "the takeover was too slow"),
    "unavailability": ("the outage was short", "the outage was too long"),
    "balanced": ("the load was spread evenly in the end", "one node had far more to do than the others"),
    "refused": ("there was room for all of it", "requests were refused for want of room"),
    "lossesHeardLate": ("who lost a lock heard of it in time", "who lost a lock heard of it too late"),
    "electionSafety": ("", "two leaders were elected at once"),
    "logMatching": ("", "two members hold different data"),
    "memberInvariants": ("", "a member found its own promise broken"),
    "singleValueChosen": ("", "two values were chosen"),
    "mutualExclusion": ("", "a lock had two holders at once"),
    "staleWritesRefused": ("", "a write was taken after its time"),
    "contentsAgree": ("", "what is kept is not what clients were told"),
    "singleOwner": ("", "a key belonged to two groups of nodes at once"),
}
"""Checks for whoever knows none of them: as they are told where they hold, and where they do not. What holds
in any good run is not told."""


def outcome(verdict: VerdictDocument) -> str:
    """The verdict in one sentence, by the checks that it rests on."""
    if verdict.verdict == "Pass" and (prevented := prevention_notes(verdict.checks)):
        return " ".join(prevented)
    if verdict.verdict == "Pass" and verdict.parts:
        return f"As expected: {'; '.join(f'{part.name}: {part.expected}' for part in verdict.parts)}."
    wanted = {"Pass": ("pass", 0, "As expected"), "Fail": ("fail", 1, "Not as expected")}.get(verdict.verdict)
    if wanted is not None:
        result, which, begin = wanted
        named = [check.name.partition(" of ")[0] for check in verdict.checks if check.result == result]
        said = [*dict.fromkeys(filter(None, (PLAINLY.get(name, ("", ""))[which] for name in named)))]
        if said:
            return f"{begin}: {names(said)}."
    return OUTCOMES[verdict.verdict]


def gist(verdict: VerdictDocument) -> list[str]:
    """Two sentences at most: what was done to the system, and what came of it."""
    # Verdicts of earlier releases have no headline.
    return list(verdict.headline or verdict.story[len(verdict.notes) :][:2])
