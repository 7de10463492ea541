"""The rows of a comparison of any number of runs: their summaries' figures, settings and checks.

The terminal and the page show the same rows. Pure.
"""

from collections.abc import Iterator, Mapping, Sequence
from itertools import chain
from typing import Any, Final, NamedTuple

from pydantic import ValidationError

from faultlab.contract.run import VerdictDocument
from faultlab.contract.summary import Summary
from faultlab.masking.manifests import mask_manifest, omit_data_files
from faultlab_operator.common.formatting import format_quantity
from faultlab_operator.common.presentation import Harm, classify_harm, get_check_state
from faultlab_operator.scenario.resource import Scenario
from faultlab_operator.systems import SYSTEMS

NOT_SET: Final = "not set"
MISSING: Final = "-"
"""The cell of a run that lacks what another one has."""
MAX_LENGTH: Final = 120
"""The maximum length of a displayed setting, which may have thousands of characters."""
MAX_BRIEF_ROWS: Final = 5
"""The limit on the settings that are shown with the figures. Two scenarios have hardly any in common."""

DESCRIPTIVE_FIELDS: Final = ("title", "description", "alternatives", "unpreventable", "invocation")
"""Spec fields that do not affect a run."""
_FILLED_IN: Final = (".preventedBy", ".forbidden", ".locustfile.leftBehind")
"""Fields that `faultlab run` derives from the other settings, or from files that the load does not use."""
_NOT_BRIEF: Final = ("expect[", "seed")
"""The settings that say how a run is judged and repeated, rather than what is compared."""

_CHECK_STATE_LABELS: Final = {
    "pass": "held",
    "shown": "occurred",
    "prevented": "prevented",
    "fail": "failed",
    "unknown": "unknown",
}


class Cell(NamedTuple):
    text: str
    harm: Harm = ""


class Row(NamedTuple):
    """One thing in which runs are compared, with a cell for each run."""

    name: str
    cells: tuple[Cell, ...]

    @property
    def texts(self) -> list[str]:
        return [cell.text for cell in self.cells]

    @property
    def differs(self) -> bool:
        """Whether the runs' cells do not all have the same text."""
        return len(set(self.texts)) > 1


def build_rows(columns: Sequence[Mapping[str, str]], missing: str = MISSING) -> list[Row]:
    """Returns a row for each name for which any run has a text. Each column maps names to one run's texts."""
    rows: list[Row] = []
    for name in dict.fromkeys(chain.from_iterable(columns)):
        cells = tuple(Cell(column.get(name, missing)) for column in columns)
        rows.append(Row(name, cells))
    return rows


def build_figure_rows(summaries: Sequence[Summary]) -> list[Row]:
    """Returns a row for each figure that any summary has.

    Figures are matched by name, as labels may differ.
    """
    labels: dict[str, str] = {}
    cells: dict[str, list[Cell]] = {}
    for column, summary in enumerate(summaries):
        for figure in summary.figures:
            labels.setdefault(figure.name, figure.label)
            row = cells.setdefault(figure.name, [Cell(MISSING)] * len(summaries))
            row[column] = Cell(format_quantity(figure.value, figure.unit), classify_harm(figure, summary))
    return [Row(label, tuple(cells[name])) for name, label in labels.items()]


def build_check_rows(verdicts: Sequence[VerdictDocument]) -> list[Row]:
    """Returns a row for each check that came out differently.

    States are compared instead of results, because an expected anomaly passes whether it occurs or is
    prevented.
    """
    columns: list[dict[str, str]] = []
    for verdict in verdicts:
        states = {
            f"check {check.name}": _CHECK_STATE_LABELS[get_check_state(check)] for check in verdict.checks
        }
        columns.append(states)
    return [row for row in build_rows(columns) if row.differs]


def build_surrounding_rows(verdicts: Sequence[VerdictDocument]) -> list[Row]:
    """Returns a row for each difference in scenario, world and versions."""
    columns: list[dict[str, str]] = []
    for verdict in verdicts:
        versions = {f"version of {name}": version for name, version in verdict.versions.items()}
        columns.append({"scenario": verdict.scenario, "world": verdict.world, **versions})
    return [row for row in build_rows(columns, NOT_SET) if row.differs]


def get_settings(verdict: VerdictDocument) -> dict[str, Any]:
    """Returns the run's spec with the seed that was in effect, whether the spec chose it or the lab."""
    return {**(verdict.settings or {}), "seed": verdict.seed}


def describe_chance(differing: Sequence[Row]) -> str:
    """Says that only chance tells runs apart whose setups differ in these rows; empty if more does."""
    if any(row.name != "seed" for row in differing):
        return ""
    exception = ", apart from their seeds" if differing else ""
    return f"The runs had the same settings{exception}: any difference is due to chance."


def build_setting_rows(specs: Sequence[Any]) -> list[Row]:
    """Returns a row for each field in which the specs differ, by its path. Systems are matched by name."""
    columns = [dict(_flatten_settings(spec)) for spec in specs]
    rows: list[Row] = []
    for path in dict.fromkeys(chain.from_iterable(columns)):
        values = [column.get(path, NOT_SET) for column in columns]
        if any(value != values[0] for value in values):
            rows.append(
                Row(
                    _shorten_path(path),
                    tuple(Cell(_format_setting(value)) for value in _keep_changed_lines(values)),
                )
            )
    return rows


def find_differences(verdicts: Sequence[VerdictDocument]) -> tuple[list[Row], list[Row]]:
    """Returns two lists: all rows in which the runs' setups differ, and the few of them that say most."""
    surroundings = build_surrounding_rows(verdicts)
    settings = build_setting_rows(list(map(get_settings, verdicts)))
    significant = [row for row in settings if not row.name.startswith(_NOT_BRIEF)] or settings
    if len({verdict.scenario for verdict in verdicts}) > 1:
        # Their names say more than the many fields that only one of them has.
        return [*surroundings, *settings], surroundings[:1]
    return [*surroundings, *settings], [*significant, *surroundings][:MAX_BRIEF_ROWS]


def _flatten_settings(spec: Any) -> Iterator[tuple[str, Any]]:
    """Yields the path and value of each setting to compare, with defaults filled in and secrets masked."""
    # A comparison must show neither secrets nor data files, whatever the verdict holds.
    spec = _fill_defaults(omit_data_files(mask_manifest(spec, declared=())))
    if isinstance(spec, Mapping):
        spec = {field: value for field, value in spec.items() if field not in DESCRIPTIVE_FIELDS}
    return ((path, value) for path, value in _iter_leaves(spec) if not path.endswith(_FILLED_IN))


def _fill_defaults(settings: Any) -> Any:
    """Fills in the defaults, so that a missing field is no difference. Leaves invalid settings as is."""
    try:
        spec = Scenario.parse({"metadata": {"name": "compared"}, "spec": settings}).spec.wire()
        for system in spec["systems"]:
            if system["kind"] in SYSTEMS:
                system["spec"] = SYSTEMS[system["kind"]].resource.parse(system).spec.wire()
    except ValidationError, TypeError, KeyError:
        return settings
    return spec


def _iter_leaves(value: Any, path: str = "") -> Iterator[tuple[str, Any]]:
    """Yields each scalar or empty collection with its path, in which list items go by name or index."""
    if isinstance(value, Mapping) and value:
        for key, inner in value.items():
            yield from _iter_leaves(inner, f"{path}.{key}" if path else str(key))
    elif isinstance(value, list | tuple) and value:
        for index, inner in enumerate(value):
            name = (inner.get("metadata") or {}).get("name") if isinstance(inner, Mapping) else None
            yield from _iter_leaves(inner, f"{path}[{name or index}]")
    else:
        yield path, value


def _keep_changed_lines(values: Sequence[Any]) -> Sequence[Any]:
    """Reduces multi-line texts, such as a server's configuration, to the lines that not all of them have."""
    if not all(isinstance(value, str) for value in values) or not any("\n" in value for value in values):
        return values
    texts = [value.splitlines() for value in values]
    common = set(texts[0]).intersection(*texts)
    reduced: list[str] = []
    for lines in texts:
        changed = [line for line in lines if line not in common]
        reduced.append("; ".join(changed) or NOT_SET)
    return reduced


def _shorten_path(path: str) -> str:
    """Shortens the path of a system's own field to the system's name and the field: `demo.preVote`."""
    system, spec, field = path.removeprefix("systems[").partition("].spec.")
    return f"{system}.{field}" if spec and path.startswith("systems[") else path


def _format_setting(value: Any) -> str:
    """Returns the value as text, with booleans in lower case, cut off after MAX_LENGTH characters."""
    text = str(value).lower() if isinstance(value, bool) else str(value)
    return text if len(text) <= MAX_LENGTH else f"{text[:MAX_LENGTH]}…"
