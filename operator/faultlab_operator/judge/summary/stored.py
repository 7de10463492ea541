"""Returns the summary of a stored verdict, which may be from a release that wrote none."""

from faultlab.contract.run import VerdictDocument
from faultlab.contract.summary import Summary
from faultlab_operator.judge.legacy_verdicts import upgrade_verdict
from faultlab_operator.judge.summary.outcome import choose_tone, describe_outcome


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
