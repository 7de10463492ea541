"""Returns the summary of a stored verdict, which may be from a release that wrote none."""

from faultlab.contract.lesson import Summary
from faultlab.contract.run import VerdictDocument
from faultlab_operator.judge.lesson.happened import choose_tone, describe_outcome
from faultlab_operator.judge.released import upgrade_verdict


def get_summary(verdict: VerdictDocument) -> Summary:
    """Returns the verdict's summary, or derives one from its checks if an earlier release wrote none."""
    if verdict.lesson is not None:
        return verdict.lesson
    checks = upgrade_verdict(verdict).checks
    return Summary(
        title=(verdict.settings or {}).get("title") or verdict.scenario,
        tone=choose_tone(verdict.verdict, checks),
        happened=describe_outcome(verdict.verdict, checks),
        # The first release wrote no headline either.
        remarks=verdict.headline or verdict.story[len(verdict.notes) :][:2],
    )
