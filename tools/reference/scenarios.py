"""The page of the library's scenarios, by chapter."""

import shlex
from collections.abc import Iterable
from typing import Any

from faultlab_cli.bundled.chapters import CHAPTERS, OTHER, find_chapter
from faultlab_cli.bundled.library import SCENARIOS
from faultlab_cli.reference.checks import read_library
from faultlab_cli.reference.fields import load_kinds
from reference.markdown import blocks, code, prose, slug, text


def page() -> str:
    sections = []
    for chapter in (*CHAPTERS, OTHER):
        if names := [name for name in read_library() if find_chapter(name) == chapter]:
            sections += [f"## {chapter}", *map(_section, names)]
    return blocks(prose("scenarios"), *sections)


def _section(name: str) -> str:
    """The heading's own anchor is the scenario's."""
    scenarios = read_library()[name]
    specs = [scenario["spec"] for scenario in scenarios]
    faults = _kinds(entry["fault"] for spec in specs for entry in spec.get("timeline", ()))
    if any("nemesis" in spec for spec in specs):
        faults.append("[random ones](resources/scenario.md#spec-nemesis)")
    expect = [entry for spec in specs for entry in spec.get("expect", ())]
    facts = {
        "Runs": [code(scenario["metadata"]["name"]) for scenario in scenarios] if len(scenarios) > 1 else [],
        "Systems": _kinds(system for spec in specs for system in spec.get("systems", ())),
        "Faults": faults,
        "Must hold": _checks(expect, "check"),
        "Must show": _checks(expect, "anomaly"),
    }
    lines = [f"- **{label}:** {', '.join(items)}" for label, items in facts.items() if items]
    summary = SCENARIOS.read_summary(name)
    summary = summary.removesuffix(":") + "." if summary.endswith(":") else summary
    for spec in specs:
        lines += map(_alternative, spec.get("alternatives", ()))
    descriptions = [text(spec.get("description", "")) for spec in specs]
    return blocks(f"### {name}", text(summary), *descriptions, "\n".join(lines))


def _alternative(alternative: dict[str, Any]) -> str:
    if other := alternative.get("scenario"):
        how = f"[{code(other)}](#{other})"
    else:
        how = code(shlex.join(word for setting in alternative["set"] for word in ("--set", setting)))
    return f"- **Alternative:** {text(alternative['title'])}: {how}"


def _kinds(manifests: Iterable[dict[str, Any]]) -> list[str]:
    names = dict.fromkeys(manifest["kind"] for manifest in manifests)
    return [f"[{name}](resources/{name.lower()}.md)" for name in names if name in load_kinds()]


def _checks(expect: Iterable[dict[str, Any]], field: str) -> list[str]:
    names = dict.fromkeys(entry[field] for entry in expect if field in entry)
    return [f"[{code(name)}](checks.md#{slug(name)})" for name in names]
