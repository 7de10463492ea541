"""The page of checks and anomalies."""

import re

from faultlab_cli.reference.checks import GROUPS, CheckReference, explain_checks
from reference.markdown import anchor, blocks, code, prose, slug, table, text


def page() -> str:
    sections = []
    for group in GROUPS:
        members = [reference for reference in explain_checks().values() if reference.group == group]
        heads = ("check", "anomaly", "question")
        sections += [f"## {group}", table(heads, map(_format_row, members)), *map(_format_section, members)]
    return blocks(prose("checks"), *sections)


def _format_row(reference: CheckReference) -> tuple[str, str, str]:
    check = reference.check
    systems = f" ({', '.join(reference.systems)})" if reference.systems else ""
    link = f"[{code(check.name)}](#{slug(check.name)})"
    return link, code(check.anomaly) if check.anomaly else "", text(check.question) + systems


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
        for label, line in reference.list_facts()
    ]
    return blocks(
        anchor(reference.check.anomaly)
        if reference.check.anomaly not in (None, reference.check.name)
        else "",
        f"### {reference.check.name}",
        text(f"{reference.check.question} {reference.check.details}"),
        "\n".join(facts),
    )
