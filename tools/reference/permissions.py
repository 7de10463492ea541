"""The page on the lab's rights, from the roles of the chart as rendered with its default values.

The rendered chart is the committed one that the chart's tests keep current, so this needs no Helm.
"""

from collections import defaultdict
from collections.abc import Iterator
from pathlib import Path
from typing import Any, Final

import yaml

from reference.markdown import blocks, code, prose, table

_RENDERED_CHART: Final = Path(__file__).parents[2] / "tests" / "unit" / "charts" / "golden" / "default.yaml"


def page() -> str:
    objects = [document for document in yaml.safe_load_all(_RENDERED_CHART.read_text("utf-8")) if document]
    accounts = {
        binding["roleRef"]["name"]: binding["subjects"][0]["name"]
        for binding in objects
        if binding["kind"] in ("RoleBinding", "ClusterRoleBinding")
    }
    tables = []
    for role in objects:
        if role["kind"] in ("Role", "ClusterRole"):
            scope = "the whole cluster" if role["kind"] == "ClusterRole" else "the lab's namespace"
            tables.append(f"### {code(accounts[role['metadata']['name']])} in {scope}")
            tables.append(table(("verbs", "resources"), _list_rows(role["rules"])))
    return prose("permissions").replace("{roles}", blocks(*tables))


def _list_rows(rules: list[dict[str, Any]]) -> Iterator[tuple[str, str]]:
    """Yields one row for all resources that have the same verbs."""
    verbs: defaultdict[str, set[str]] = defaultdict(set)
    for rule in rules:
        names = ", ".join(map(code, rule.get("resourceNames", ())))
        for resource in rule["resources"]:
            verbs[f"{code(resource)} (only {names})" if names else code(resource)].update(rule["verbs"])
    resources: defaultdict[str, list[str]] = defaultdict(list)
    for resource, allowed in verbs.items():
        resources[", ".join(sorted(allowed))].append(resource)
    for row_verbs, group in sorted(resources.items()):
        yield row_verbs, ", ".join(group)
