"""The CRDs, made from the models: `python -m faultlab_operator.api.generate [--check] [--output FOLDER]...`.

Writes one file for each kind into the chart, or into each FOLDER. With `--check` it writes nothing and exits
1 if a file is missing, superfluous or out of date.
"""

import argparse
import re
import sys
from pathlib import Path
from typing import Any, Final

import yaml

from faultlab_kube.crds import find_crd_folder
from faultlab_kube.crds import load_crds as load_crds
from faultlab_operator.kinds import KINDS
from faultlab_operator.resources.base import CATEGORY, GROUP, VERSION, Column, Model, Resource
from faultlab_operator.resources.structural import build_structural_schema, to_validations

HEADER: Final = "# Generated from faultlab_operator.api by `make generate`; change the models instead.\n"


def build_crd(kind: type[Resource]) -> dict[str, Any]:
    """Generates the CustomResourceDefinition manifest of a resource class, with its schema and columns."""
    singular = kind.kind_name.lower()
    version: dict[str, Any] = {
        "name": VERSION,
        "served": True,
        "storage": True,
        "schema": {"openAPIV3Schema": _build_root_schema(kind)},
        "subresources": {"status": {}},
        "additionalPrinterColumns": [_build_printer_column(column) for column in kind.columns],
    }
    if kind.scale is not None:
        version["subresources"]["scale"] = dict(kind.scale)
    return {
        "apiVersion": "apiextensions.k8s.io/v1",
        "kind": "CustomResourceDefinition",
        "metadata": {
            "name": f"{kind.plural}.{GROUP}",
            "labels": {"app.kubernetes.io/part-of": "faultlab"},
        },
        "spec": {
            "group": GROUP,
            "scope": "Namespaced",
            "names": {
                "kind": kind.kind_name,
                "listKind": f"{kind.kind_name}List",
                "plural": kind.plural,
                "singular": singular,
                "shortNames": list(kind.short_names),
                "categories": [CATEGORY, "all"],
            },
            "versions": [version],
        },
    }


def render() -> dict[str, str]:
    """Returns the YAML text of every kind's CRD, by file name."""
    return {
        f"{kind.plural}.yaml": HEADER
        + yaml.dump(build_crd(kind), Dumper=_NoAliasDumper, sort_keys=False, width=100)
        for kind in KINDS.values()
    }


class _NoAliasDumper(yaml.SafeDumper):
    """Writes repeated values in full, because YAML anchors are hard to read and some tools lack them."""

    def ignore_aliases(self, _data: Any) -> bool:
        """Returns True for every value, so that no anchor or alias is written."""
        return True


# Helm and kubectl read a bare `y` or `N` as a boolean. PyYAML quotes only what it would read as one itself.
_NoAliasDumper.add_implicit_resolver("tag:yaml.org,2002:bool", re.compile(r"^[yYnN]$"), list("yYnN"))


def _build_root_schema(kind: type[Resource]) -> dict[str, Any]:
    """Returns the OpenAPI schema of a kind's whole object: its spec, status and top-level CEL rules."""
    spec_field = kind.model_fields["spec"]
    spec_model = _require_model(spec_field.annotation)
    spec = build_structural_schema(spec_model)
    required = ["spec"] if spec_field.is_required() else []
    if not spec_field.is_required():
        spec["default"] = spec_model().wire()
    schema: dict[str, Any] = {
        "description": (kind.__doc__ or "").strip(),
        "type": "object",
        "properties": {
            "apiVersion": {"type": "string"},
            "kind": {"type": "string"},
            "metadata": {"type": "object"},
            "spec": spec,
            "status": build_structural_schema(_require_model(kind.model_fields["status"].annotation)),
        },
    }
    if required:
        schema["required"] = required
    if kind.root_rules:
        schema["x-kubernetes-validations"] = to_validations(kind.root_rules)
    return schema


def _require_model(annotation: Any) -> type[Model]:
    """Returns the annotation if it is a subclass of `Model`, and raises TypeError otherwise."""
    if not (isinstance(annotation, type) and issubclass(annotation, Model)):
        raise TypeError(f"{annotation} is not a model of the API")
    return annotation


def _build_printer_column(column: Column) -> dict[str, Any]:
    """Returns an entry of a CRD's `additionalPrinterColumns`. A wide column gets priority 1."""
    entry: dict[str, Any] = {"name": column.name, "type": column.type, "jsonPath": column.path}
    if column.description:
        entry["description"] = column.description
    if column.wide:
        entry["priority"] = 1
    return entry


def main(argv: list[str] | None = None) -> int:
    """Writes the CRD files, or with `--check` only lists the stale ones.

    Returns 1 if any is stale, else 0.
    """
    parser = argparse.ArgumentParser(description="Generate the CRDs from the models.")
    parser.add_argument("--check", action="store_true", help="write nothing; exit 1 if not up to date")
    parser.add_argument(
        "--output",
        type=Path,
        action="append",
        metavar="FOLDER",
        help="where to write; repeatable (default: the chart's files/crds)",
    )
    options = parser.parse_args(argv)
    folders: list[Path] = options.output or [find_crd_folder()]
    files = render()
    if options.check:
        stale: list[Path] = []
        for folder in folders:
            stale += _find_stale_files(folder, files)
        for path in stale:
            print(f"{path} does not match the models: run `make generate`", file=sys.stderr)
        return 1 if stale else 0
    for folder in folders:
        _write_files(folder, files)
    return 0


def _find_stale_files(folder: Path, files: dict[str, str]) -> list[Path]:
    """Returns the YAML files in the folder that are missing, superfluous or different from `files`."""
    present = {path.name: path.read_text(encoding="utf-8") for path in folder.glob("*.yaml")}
    names = files.keys() | present.keys()
    return [folder / name for name in sorted(names) if files.get(name) != present.get(name)]


def _write_files(folder: Path, files: dict[str, str]) -> None:
    """Writes the files into the folder, and deletes all other YAML files there."""
    folder.mkdir(parents=True, exist_ok=True)
    for path in folder.glob("*.yaml"):
        if path.name not in files:
            path.unlink()
    for name, text in files.items():
        (folder / name).write_text(text, encoding="utf-8")


if __name__ == "__main__":
    sys.exit(main())
