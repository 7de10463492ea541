"""Documents each check for users, from its declaration and the scenario library. Imports the whole judge."""

from dataclasses import dataclass
from functools import cache
from itertools import chain
from typing import Any, Final

from faultlab.checker.isolation.levels import Order, Rule
from faultlab_cli.bundled.library import SCENARIOS
from faultlab_cli.reference.fields import SCENARIO, parse_documents, to_flow_yaml
from faultlab_operator.faults import FAULT_CHECKS
from faultlab_operator.judge.check_registry import SYSTEM_MEASURES
from faultlab_operator.judge.checks.general import CHECKS
from faultlab_operator.judge.checks.levels import CHECKED_LEVELS
from faultlab_operator.judge.expectations import ALWAYS_CHECKED
from faultlab_operator.judge.figures.catalog import FIGURES
from faultlab_operator.judge.invariants import INVARIANTS
from faultlab_operator.judge.measures import MEASURES
from faultlab_operator.judge.steady.catalog import AUDIT, POD_CHECKS, RECOVERED, STEADY_CHECKS
from faultlab_operator.runs.scenario_spec import HIGHEST_RATE
from faultlab_operator.systems import SYSTEMS
from faultlab_operator.systems.checks import Check

REQUEST_GROUP: Final = "Errors, latency and recovery"
STORE_GROUP: Final = "Consistency, durability and failover"
SYSTEM_GROUP: Final = "Checks of particular systems"
GROUPS: Final = (REQUEST_GROUP, STORE_GROUP, SYSTEM_GROUP)

_COMPARISONS: Final = {
    "atMost": ("is at most `atMost`", "it exceeds `atMost`"),
    "atLeast": ("is at least `atLeast`", "it is below `atLeast`"),
    "atMost or atLeast": (
        "is at most `atMost` and at least `atLeast`, whichever are given",
        "it exceeds `atMost` or is below `atLeast`",
    ),
}
_FORBIDDEN_CYCLES: Final = {
    Rule.WRITES: "a cycle of write dependencies (G0)",
    Rule.FLOW: "an aborted or intermediate read (G1a, G1b), or a cycle of writes and reads (G0, G1c)",
    Rule.SNAPSHOT: "G0, G1, or a dependency cycle without two anti-dependencies in a row, such as a lost "
    "update, read skew or long fork",
    Rule.SERIAL: "G0, G1, or any other dependency cycle, such as a lost update, read skew or write skew",
}
_FURTHER_EDGES: Final = {
    Order.NONE: "",
    Order.SESSION: "; each client's own order counts as a dependency",
    Order.REAL_TIME: "; the order in real time counts as a dependency",
}

_ALL_INVARIANTS: Final = Check(
    name=ALWAYS_CHECKED,
    question="Did every invariant of the scenario's systems hold?",
    held="no invariant was violated",
    violated="an invariant was violated; the verdict lists each under its own name",
    details="Invariants are checked in every run. Write this where a scenario expects nothing else.",
    by=None,
)


@dataclass(frozen=True)
class CheckReference:
    """The reference documentation of one check."""

    check: Check[Any]
    group: str
    systems: tuple[str, ...]
    """The kinds that declare it; empty for a general check."""
    required_fields: tuple[str, ...]
    """The fields that an entry of `expect` must have besides `check`. `a or b` means at least one."""
    optional_fields: tuple[str, ...]
    """The further fields that an entry of `expect` may have."""
    example: dict[str, str]
    """An entry of `expect`."""
    scenarios: tuple[str, ...]
    """The library's scenarios that expect the check to pass."""
    anomaly_scenarios: tuple[str, ...]
    """The library's scenarios that expect the check's anomaly."""

    @property
    def applies_to(self) -> str:
        """A phrase for the systems that the check can judge, such as `services`, if it is a general check."""
        if self.check.name == ALWAYS_CHECKED:
            return "any"
        if self.check.subject == "service":
            return "services"
        if self.check.name == AUDIT.name:
            return "services with a Locust file"
        if self.check.subject == "any":
            return "any service or store under load"
        if self.check.name in FIGURES:
            return "stores whose members report this figure, during `warmUp`, `settle` or `timeline.N`"
        if self.check.of_members:
            return "stores, also under a Locust file"
        return "stores, not services"

    def describe_outcomes(self) -> tuple[str, str]:
        """Returns when the check passes and when it fails, more exactly than a verdict's short clauses."""
        check = self.check
        if check.measures and self.required_fields:
            passes, fails = _COMPARISONS[self.required_fields[-1]]
            comma = "," if "," in check.measures else ""  # It closes an insertion, such as the unit.
            return f"{check.measures}{comma} {passes}", fails
        if level := CHECKED_LEVELS.get(check.name):
            anomalies = _FORBIDDEN_CYCLES[level.rule] + _FURTHER_EDGES[level.order]
            return "the history has no anomaly that this level forbids", f"the history has {anomalies}"
        return check.held, check.violated

    def list_facts(self) -> list[tuple[str, str]]:
        """Returns the facts about the check as pairs of a label and a text, with names in backticks."""
        check = self.check
        passes, fails = self.describe_outcomes()
        lines = [
            ("Passes if", passes),
            ("Fails if", fails),
            ("Anomaly", f"`{check.anomaly}`" if check.anomaly else ""),
            ("Systems", _format_as_code(self.systems) or self.applies_to),
            ("Checked", "in every run, even if `expect` does not name it" if check.invariant else ""),
            ("Needs", _format_as_code(self.required_fields).replace(" or ", "` or `")),
            ("May have", _format_as_code(self.optional_fields)),
            ("Example", f"`{to_flow_yaml(self.example)}`"),
            ("Expected by", _format_as_code(self.scenarios)),
            ("Anomaly shown by", _format_as_code(self.anomaly_scenarios)),
        ]
        return [(label, text) for label, text in lines if text]


@cache
def read_library() -> dict[str, list[dict[str, Any]]]:
    """Returns the Scenarios in each file of the library, by the file's name."""
    scenarios: dict[str, list[dict[str, Any]]] = {}
    for name in SCENARIOS.list_names():
        manifests = parse_documents(SCENARIOS.read_text(name))
        scenarios[name] = [manifest for manifest in manifests if manifest and manifest["kind"] == SCENARIO]
    return scenarios


@cache
def explain_checks() -> dict[str, CheckReference]:
    """Returns the documentation of every check by its name, ordered by group."""
    declared: list[Check[Any]] = [
        *CHECKS.values(),
        _ALL_INVARIANTS,
        *INVARIANTS.values(),
        *SYSTEM_MEASURES.values(),
    ]
    references = sorted(
        map(_build_check_reference, declared),
        key=lambda reference: (GROUPS.index(reference.group), reference.systems),
    )
    return {reference.check.name: reference for reference in references}


def find_check(name: str) -> CheckReference:
    """Returns the documentation of the check with this name, or of the check that finds this anomaly.

    Raises StopIteration for an unknown name.
    """
    return next(
        reference
        for reference in explain_checks().values()
        if name in (reference.check.name, reference.check.anomaly)
    )


def _build_check_reference(check: Check[Any]) -> CheckReference:
    """Collects a check's documentation: its group, systems, fields, an example, and the bundled scenarios
    that use the check.
    """
    name = check.name
    systems: list[str] = []
    for kind, system in SYSTEMS.items():
        if any(declared.name == name for declared in system.checks.declared):
            systems.append(kind)
    needs, takes = _list_fields(name)
    entries_by_scenario = _find_expectations("check", name)
    group = SYSTEM_GROUP if systems or name in FIGURES else STORE_GROUP
    return CheckReference(
        check=check,
        group=REQUEST_GROUP if check.judges_services else group,
        systems=tuple(sorted(systems)),
        required_fields=needs,
        optional_fields=(*takes, *check.options),
        example=_build_example(check, needs, entries_by_scenario),
        scenarios=tuple(entries_by_scenario),
        anomaly_scenarios=tuple(_find_expectations("anomaly", check.anomaly)) if check.anomaly else (),
    )


def _build_example(
    check: Check[Any], required: tuple[str, ...], entries_by_scenario: dict[str, list[dict[str, str]]]
) -> dict[str, str]:
    """Returns an example entry of `expect`: a typical bound, else the library's shortest entry, else a
    made-up one. The bounds in the library mostly exist to show a weakness.
    """
    name = check.name
    if check.example:
        return {"check": name, **check.example}
    fallback = {"check": name, **({"during": "settle"} if "during" in required else {})}
    if required:
        fallback["atMost"] = "2s" if name in MEASURES else "1"
    return min(chain.from_iterable(entries_by_scenario.values()), key=len, default=fallback)


def _list_fields(name: str) -> tuple[tuple[str, ...], tuple[str, ...]]:
    """Returns the required and the optional fields that a check has as a member of its family.

    A test compares them with `Expectation`'s rules.
    """
    endpoint = ("endpoint",) if name in STEADY_CHECKS else ()
    if name in MEASURES or name in SYSTEM_MEASURES or name == RECOVERED:
        return ("atMost",), endpoint
    if name in FAULT_CHECKS and FAULT_CHECKS[name].example:
        return ("atMost",), ("during", "relativeTo")
    if name in POD_CHECKS:
        return (POD_CHECKS[name].by.healthy_bound,), ("during",)
    if name in FIGURES or name in STEADY_CHECKS:
        return ("during", "atMost or atLeast"), ("relativeTo", *endpoint)
    if name == HIGHEST_RATE:
        return (), ("atLeast",)
    return (), ("of",) if name in INVARIANTS else ()


def _find_expectations(field: str, value: str) -> dict[str, list[dict[str, str]]]:
    """Returns the library's entries of `expect` whose `field` has this value, by scenario."""
    by_scenario: dict[str, list[dict[str, str]]] = {}
    for name, scenarios in read_library().items():
        for scenario in scenarios:
            for entry in scenario["spec"].get("expect", ()):
                if entry.get(field) == value:
                    by_scenario.setdefault(name, []).append(entry)
    return by_scenario


def _format_as_code(names: tuple[str, ...]) -> str:
    """Returns the names in Markdown backticks, separated by commas."""
    return ", ".join(f"`{name}`" for name in names)
