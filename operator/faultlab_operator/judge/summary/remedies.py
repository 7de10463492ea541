"""What prevents the damage of a run: the scenario's `alternatives`, each as a command to copy."""

import shlex
from collections.abc import Iterable, Sequence
from typing import Final

from faultlab.contract.summary import Remedy
from faultlab_operator.runs.scenario_spec import Alternative, Invocation, RecordedSpec

AS_WRITTEN: Final = "The scenario as written"
"""The remedy for an anomaly of an alternative, if the scenario itself is checked not to have it."""


def find_remedies(
    scenario_name: str, spec: RecordedSpec, occurred_anomalies: Iterable[str]
) -> tuple[tuple[Remedy, ...], str]:
    """Returns the remedies for the anomalies that occurred, and the sentence that says there is none.

    The sentence is the scenario's `unpreventable` if one of its own anomalies occurred and no alternative
    prevents it. Otherwise it is empty.
    """
    occurred = list(dict.fromkeys(occurred_anomalies))
    invocation = spec.invocation
    suggestions: list[Remedy] = []
    if ruled_out := tuple(name for name in occurred if name in invocation.ruled_out):
        suggestions.append(
            Remedy(AS_WRITTEN, _format_command(scenario_name, invocation, Alternative()), ruled_out)
        )
    declared: set[str] = set()
    for alternative in spec.alternatives:
        prevents = tuple(name for name in occurred if name in alternative.prevents)
        declared.update(prevents)
        # The alternative that has just failed to prevent the anomaly is no advice.
        if prevents and alternative.title != invocation.alternative:
            suggestions.append(
                Remedy(alternative.title, _format_command(scenario_name, invocation, alternative), prevents)
            )
    expected = {entry.anomaly for entry in spec.expect}
    unprevented = expected.intersection(occurred) - declared - set(invocation.side_effects)
    return tuple(suggestions), spec.unpreventable if unprevented else ""


def _format_command(scenario_name: str, invocation: Invocation, alternative: Alternative) -> str:
    """Returns the `faultlab run` command that runs the alternative with this run's options."""
    other = alternative.scenario
    if other is not None:
        # This run's settings are paths into this scenario, and may mean nothing in the other one.
        arguments = list(invocation.sources.get(other) or [other])
    else:
        arguments = list(invocation.source or [scenario_name])
        for setting in merge_settings(invocation.settings, alternative.settings):
            arguments += ["--set", setting]
    return shlex.join(["faultlab", "run", *arguments, *invocation.options])


def merge_settings(earlier: Sequence[str], later: Sequence[str]) -> list[str]:
    """Joins two lists of `FIELD=VALUE`, without the earlier ones whose field is set again."""
    replaced = {setting.partition("=")[0] for setting in later}
    return [*(setting for setting in earlier if setting.partition("=")[0] not in replaced), *later]
