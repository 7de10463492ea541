"""The page of checks and anomalies."""

import re

from faultlab_cli.reference.checks import GROUPS, CheckReference, explain_checks
from reference.markdown import anchor, blocks, code, prose, slug, text


def page() -> str:
    sections = []
    for group in GROUPS:
        members = [reference for reference in explain_checks().values() if reference.group == group]
        index = ", ".join(f"[{code(member.check.name)}](#{slug(member.check.name)})" for member in members)
        sections += [f"## {group}", index, *map(_format_section, members)]
    return blocks(prose("checks"), *sections)


def _list_own_facts(reference: CheckReference) -> list[tuple[str, str]]:
    """Returns the check's facts, without those that the page's introduction gives for all checks."""
    facts = dict(reference.list_facts())
    if reference.example.keys() == {"check"}:
        del facts["Example"]
    if reference.check.measures and reference.required_fields:
        del facts["Passes if"], facts["Fails if"]
        return [("Measures", reference.check.measures), *facts.items()]
    return list(facts.items())


def _format_section(reference: CheckReference) -> str:
    """The heading's own anchor is the check's."""
    targets = {
        **{
            name: f"scenarios.md#{slug(name)}"
            for name in (*reference.scenarios, *reference.anomaly_scenarios)
        },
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
