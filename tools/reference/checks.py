"""The page of checks and anomalies."""

import re
from typing import Final

from faultlab_cli.reference.checks import GROUPS, REQUEST_GROUP, STORE_GROUP, CheckReference, explain_checks
from faultlab_operator.judge.checks.levels import CHECKED_LEVELS
from reference.markdown import anchor, blocks, code, prose, slug, text

_USUAL_SYSTEMS: Final = {
    REQUEST_GROUP: "any service or store under load",
    STORE_GROUP: "stores, not services",
}
"""What most checks of a group apply to. The group says it once, and only other checks name their systems."""


def page() -> str:
    sections = []
    for group in GROUPS:
        members = [reference for reference in explain_checks().values() if reference.group == group]
        index = ", ".join(f"[{code(member.check.name)}](#{slug(member.check.name)})" for member in members)
        sections += [f"## {group}", index]
        if group in _USUAL_SYSTEMS:
            sections.append(f"Unless a check names its systems, it applies to {_USUAL_SYSTEMS[group]}.")
        sections += map(_format_section, members)
    return blocks(prose("checks"), *sections)


def _list_own_facts(reference: CheckReference) -> list[tuple[str, str]]:
    """Returns the check's facts, without those that its question, its group or another page gives."""
    facts = dict(reference.list_facts())
    del facts["Passes if"]
    # Only for an isolation level does this say more than the question: it names the forbidden cycles.
    if reference.check.name not in CHECKED_LEVELS:
        del facts["Fails if"]
    if facts["Systems"] == _USUAL_SYSTEMS.get(reference.group):
        del facts["Systems"]
    if reference.check.invariant:
        facts["Checked"] = "in every run"
    if reference.example.keys() == {"check"}:
        del facts["Example"]
    # The page of scenarios lists the checks that each expects.
    facts.pop("Expected by", None)
    return list(facts.items())


def _format_section(reference: CheckReference) -> str:
    """The heading's own anchor is the check's."""
    targets = {
        **{name: f"scenarios.md#{slug(name)}" for name in reference.anomaly_scenarios},
        **{kind: f"resources/{kind.lower()}.md" for kind in reference.systems},
    }

    def format_link(name: re.Match[str]) -> str:
        return f"[{name[0]}]({targets[name[1]]})" if name[1] in targets else name[0]

    facts = [
        f"- **{label}:** {text(line) if label == 'Anomaly' else re.sub('`([^`]+)`', format_link, text(line))}"
        for label, line in _list_own_facts(reference)
    ]
    return blocks(
        anchor(reference.check.anomaly)
        if reference.check.anomaly not in (None, reference.check.name)
        else "",
        f"### {reference.check.name}",
        text(f"{reference.check.question} {reference.check.details}"),
        "\n".join(facts),
    )
