"""The page of the chart's values, from the `# --` comments in values.yaml, as helm-docs reads them."""

import json
from collections.abc import Iterator
from itertools import groupby
from pathlib import Path
from typing import Any, Final, NamedTuple

import yaml

from faultlab_cli.reference.fields import to_flow_yaml
from reference.markdown import anchor, blocks, code, prose, table, text

CHART: Final = Path(__file__).parents[2] / "charts" / "faultlab"


class Value(NamedTuple):
    path: tuple[str, ...]
    default: Any
    description: str
    """Empty if values.yaml has no comment for it."""


def values() -> list[Value]:
    source = (CHART / "values.yaml").read_text(encoding="utf-8")
    return list(_iter_values_below((), yaml.compose(source), yaml.safe_load(source), source.splitlines()))


def _iter_values_below(
    path: tuple[str, ...], node: Any, defaults: dict[str, Any], lines: list[str]
) -> Iterator[Value]:
    for key, inner in node.value:
        default = defaults[key.value]
        description = _comment(lines[: key.start_mark.line])
        if description or not default or not isinstance(default, dict):
            yield Value((*path, key.value), default, description)
        else:
            yield from _iter_values_below((*path, key.value), inner, default, lines)


def _comment(above: list[str]) -> str:
    found: list[str] = []
    for line in map(str.strip, reversed(above)):
        if not line.startswith("#"):
            break
        found.insert(0, line.removeprefix("#").strip())
        if line.startswith("# -- "):
            return " ".join(found).removeprefix("-- ")
    return ""


def page() -> str:
    schema = json.loads((CHART / "values.schema.json").read_text(encoding="utf-8"))
    sections = []
    for top, members in groupby(values(), key=lambda value: value.path[0]):
        rows = [_row(value, schema) for value in members]
        sections += [f"## {top}", table(("value", "default", "description"), rows)]
    return blocks(prose("chart-values"), *sections)


def _row(value: Value, schema: dict[str, Any]) -> tuple[str, str, str]:
    for name in value.path:
        schema = schema.get("properties", {}).get(name, {})
    about = text(value.description)
    if "enum" in schema:
        about += f"<br>One of {', '.join(code(to_flow_yaml(choice)) for choice in schema['enum'])}."
    # A value at the top has its heading's anchor.
    mark = anchor(*value.path) if len(value.path) > 1 else ""
    return mark + code(".".join(value.path)), code(to_flow_yaml(value.default)), about
