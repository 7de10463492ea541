"""The page of checks and anomalies."""

import re

from faultlab_cli.reference.checks import GROUPS, CheckReference, explain_checks
from reference.markdown import anchor, blocks, code, prose, slug, table, text


def page() -> str:
    sections = []
    for group in GROUPS:
        members = [each for each in explain_checks().values() if each.group == group]
        heads = ("check", "anomaly", "question")
        sections += [f"## {group}", table(heads, map(_row, members)), *map(_section, members)]
    return blocks(prose("checks"), *sections)


def _row(each: CheckReference) -> tuple[str, str, str]:
    check = each.check
    systems = f" ({', '.join(each.systems)})" if each.systems else ""
    link = f"[{code(check.name)}](#{slug(check.name)})"
    return link, code(check.anomaly) if check.anomaly else "", text(check.question) + systems


def _section(each: CheckReference) -> str:
    """The heading's own anchor is the check's."""
    targets = {
        **{name: f"scenarios.md#{slug(name)}" for name in (*each.scenarios, *each.anomaly_scenarios)},
        **{kind: f"resources/{kind.lower()}.md" for kind in each.systems},
    }

    def linked(name: re.Match[str]) -> str:
        return f"[{name[0]}]({targets[name[1]]})" if name[1] in targets else name[0]

    facts = [
        f"- **{label}:** {text(line) if label == 'Anomaly' else re.sub('`([^`]+)`', linked, text(line))}"
        for label, line in each.list_facts()
    ]
    return blocks(
        anchor(each.check.anomaly) if each.check.anomaly not in (None, each.check.name) else "",
        f"### {each.check.name}",
        text(f"{each.check.question} {each.check.details}"),
        "\n".join(facts),
    )
