"""Rules of layering that the import contracts in pyproject.toml cannot express."""

import ast
import graphlib
import importlib
import re
import subprocess
import sys
import tomllib
from collections.abc import Iterable
from pathlib import Path

import grimp
import pytest

import faultlab
from faultlab.systems import HOSTED
from faultlab_chaos.injectors import INJECTORS
from faultlab_operator.faults import FAULT_CHECKS, FAULTS
from faultlab_operator.systems import SYSTEMS

from tests.support import ROOT

OPERATOR = ROOT / "operator" / "faultlab_operator"
CHAOS = ROOT / "chaos" / "faultlab_chaos"
KNOW_A_FAULT = {
    "faults/__init__.py": "the table",
    "faults/shapes.py": "the catalogue of shapes, which combine several kinds",
}
"""Modules outside of a fault's folder that name its kind. Take away, do not add."""
KNOW_HTTP_FAULTS_PARTS = {
    "faults/__init__.py": "the table",
    "handlers.py": "has a line for each kind's events",
    "faults/contract.py": "the released `FaultKind.relays`",
    "faults/resource.py": "the property from which `FaultRecord.http` is filled",
    "scenario/observation.py": "copies that property",
    "runs/record.py": "stores and masks the counts",
    "metering/analysis.py": "reads the ports from the counts",
    "http/fault_audit.py": "words the doctor's line for a run's injections",
}
"""Modules outside of `faults/http` that name its relays or their counts. Take away, do not add."""
KNOW_AN_INJECTION = {"contract/wire.py": "what comes over the wire", "injectors/__init__.py": "the table"}
"""Modules of the agent outside of an injector's folder that name a type of injection."""


def test_the_folder_operator_does_not_shadow_the_standard_library() -> None:
    assert not (ROOT / "operator" / "__init__.py").exists()
    assert not (ROOT / "operator" / "operator.py").exists()
    code = "import operator; assert 'site-packages' not in operator.__file__; operator.itemgetter"
    subprocess.run([sys.executable, "-c", code], cwd=ROOT, check=True)


def test_package_and_project_have_one_version() -> None:
    settings = tomllib.loads((ROOT / "pyproject.toml").read_text())
    assert "version" in settings["project"]["dynamic"]
    source = ROOT / settings["tool"]["hatch"]["version"]["path"]
    assert f'\n__version__ = "{faultlab.__version__}"\n' in source.read_text()


@pytest.mark.slow
def test_no_modules_import_each_other_in_a_cycle() -> None:
    """Late imports, those for type checking, and implicit ones of an `__init__.py` count too."""
    packages = tomllib.loads((ROOT / "pyproject.toml").read_text())["tool"]["importlinter"]["root_packages"]
    graph = grimp.build_graph(*packages, cache_dir=None)
    imports: dict[str, set[str]] = {}
    for module in graph.modules:
        # Python has begun to import a module's own packages before it runs the module.
        started = {module, *_list_parent_packages(module)}
        imports[module] = set()
        for imported in graph.find_modules_directly_imported_by(module):
            imports[module].add(imported)
            imports[module] |= _list_parent_packages(imported) - started
    try:
        graphlib.TopologicalSorter(imports).prepare()
    except graphlib.CycleError as cycle:
        pytest.fail(" imports ".join(reversed(cycle.args[1])))


def _list_parent_packages(module: str) -> set[str]:
    parts = module.split(".")
    return {".".join(parts[:length]) for length in range(1, len(parts))}


@pytest.mark.slow
def test_shared_operator_code_names_no_system() -> None:
    """They ask the table `SYSTEMS`: a new system is a folder and a line there."""
    systems = OPERATOR / "systems"
    folders = [init.parent.name for init in systems.glob("*/__init__.py")]
    assert len(folders) >= len(SYSTEMS)
    words = [*SYSTEMS, *(rf"\b{folder.title().replace('_', '')}" for folder in folders)]
    imports = [rf"\bsystems(\.| import .*\b){folder}\b" for folder in folders]
    # A refusal's reason and a base class: both mean any system without a leader, not `leaderless`.
    general = r"""Leaderless["']|LeaderlessGroup\b"""
    named = re.compile(f"(?!{general})(?:{'|'.join([*words, *imports])})")
    modules = [path for path in OPERATOR.rglob("*.py") if systems not in path.parents]
    found = {str(path.relative_to(OPERATOR)) for path in modules if _code_matches(path, named)}
    assert not found


def test_a_system_has_one_name_everywhere() -> None:
    def folders(parent: Path) -> set[str]:
        return {init.parent.name for init in parent.glob("*/__init__.py")}

    names = folders(OPERATOR / "systems") - {"existing"}  # A user's own system has no programs of ours.
    assert folders(ROOT / "workloads/faultlab/systems") == names
    assert folders(ROOT / "tests/unit/workloads/systems") <= names
    assert folders(ROOT / "tests/unit/operator/systems") - {"existing"} <= names
    pages = {page.stem for page in (ROOT / "docs/systems").glob("*.md")}
    # A section's heading begins with the system's name, as in "Multi-leader replication".
    sections = re.findall(r"^## ([\w-]+)", (ROOT / "docs/systems/others.md").read_text(), re.M)
    assert pages | {section.lower().replace("-", "") for section in sections} >= names
    drawings = [system.display.drawing for system in SYSTEMS.values() if system.display.drawing]
    assert {drawing.picture for drawing in drawings if drawing.picture} <= names


@pytest.mark.slow
def test_shared_code_names_no_systems_checks() -> None:
    """It asks their declarations. A name that is also a plain word, such as `refused`, cannot be searched."""
    declared = [check for system in SYSTEMS.values() for check in system.checks.declared]
    names = {
        name for check in declared for name in (check.name, check.anomaly) if name and not name.islower()
    }
    named = re.compile(rf"\b({'|'.join(names)})\b")
    found = {
        str(path.relative_to(ROOT))
        for top in ("operator", "cli", "search")
        for path in (ROOT / top).rglob("*.py")
        if OPERATOR / "systems" not in path.parents and _code_matches(path, named)
    }
    assert not found


def _code_matches(path: Path, pattern: re.Pattern[str]) -> bool:
    """Returns whether the pattern occurs in a module outside its comments and docstrings."""
    text = path.read_text()
    if not pattern.search(text):  # Parsing every module would be slow.
        return False
    tree = ast.parse(text)
    for node in ast.walk(tree):
        if isinstance(node, ast.Module | ast.ClassDef | ast.FunctionDef | ast.AsyncFunctionDef):
            node.body = [
                each
                for each in node.body
                if not (isinstance(each, ast.Expr) and isinstance(each.value, ast.Constant))
            ] or [ast.Pass()]
    return bool(pattern.search(ast.unparse(tree)))


@pytest.mark.slow
def test_shared_code_names_no_hosted_protocol() -> None:
    """Its hosts, in a process and in the simulator, ask the table `HOSTED`; a load may have words for it."""
    package = ROOT / "workloads" / "faultlab"
    graph = grimp.build_graph("faultlab", cache_dir=None)
    for name in HOSTED:
        assert not graph.find_downstream_modules(f"faultlab.systems.{name}", as_package=True)
        named = re.compile(rf'"{name}"|\bfaultlab\.systems\.{name}\b')
        homes = {package / "systems" / name}
        modules = [path for path in package.rglob("*.py") if not homes & {*path.parents}]
        found = {str(path.relative_to(package)) for path in modules if named.search(path.read_text())}
        assert found - {"load/drivers/__init__.py"} == {"systems/__init__.py"}


@pytest.mark.slow
def test_shared_operator_code_names_no_fault() -> None:
    """They ask the table `FAULTS`: a new kind is a folder and a line there."""
    assert _find_mentions(FAULTS, OPERATOR, OPERATOR / "faults") == KNOW_A_FAULT.keys()


@pytest.mark.slow
def test_the_judge_the_report_and_the_phases_name_no_part_of_a_fault() -> None:
    """They call the kinds' hooks. HttpFault is the kind with most parts: relays, counts, doubts, a check."""
    words = [r"(?i:(?<!node_)relay)", r"(?i:http_?(fault|calls|counts))", r"\bCall(sRecord|Reading)\b"]
    words += [r"\b(fault|record)\.(http|calls)\b"]
    for check in FAULT_CHECKS.values():
        words.append(f"(?i:{check.name})")
    for kind in FAULTS.values():
        words += [doubt.name for doubt in kind.verdict_hooks.doubts]
    named = re.compile("|".join(words))

    found = set()
    for path in OPERATOR.rglob("*.py"):
        is_declaration = path.match("faults/*/doubts.py")
        if is_declaration or {OPERATOR / "faults" / "http", OPERATOR / "systems"} & {*path.parents}:
            continue
        if _code_matches(path, named):
            found.add(str(path.relative_to(OPERATOR)))
    assert found == KNOW_HTTP_FAULTS_PARTS.keys()


def test_shared_agent_code_names_no_injection() -> None:
    """They ask the table `INJECTORS`."""
    types = [kind.__name__ for kind in INJECTORS]
    assert _find_mentions(types, CHAOS, CHAOS / "injectors") == KNOW_AN_INJECTION.keys()


def _find_mentions(words: Iterable[str], package: Path, kinds: Path) -> set[str]:
    """Modules that name one of these, or import a folder in `kinds`, and lie in none of these folders."""
    folders = [init.parent for init in kinds.glob("*/__init__.py")]
    imports = [rf"\b{kinds.name}(\.| import .*\b){folder.name}\b" for folder in folders]
    named = re.compile("|".join([*words, *imports]))
    modules = [path for path in package.rglob("*.py") if not {*folders} & {*path.parents}]
    return {str(path.relative_to(package)) for path in modules if _code_matches(path, named)}


def test_the_pages_shared_code_knows_no_system() -> None:
    """It asks the system's document and the table of pictures: a new picture is a file and a line there."""
    sources = ROOT / "web" / "src"
    pictures = sources / "systems"
    named = re.compile(
        "|".join([*SYSTEMS, r"system\??\.kind [!=]==", r'/systems/(?!picture\.ts"|table\.ts")'])
    )
    shared = [path for path in sources.rglob("*.ts") if pictures not in path.parents]
    comment = re.compile(r"(?:^|\s)(?://[^\n]*|/\*.*?\*/)", re.DOTALL)
    assert [path for path in shared if named.search(comment.sub("", path.read_text()))] == []

    listed = set(re.findall(r"^  (\w+),$", (pictures / "table.ts").read_text(), re.MULTILINE))
    drawings = [system.display.drawing for system in SYSTEMS.values() if system.display.drawing]
    assert {drawing.picture for drawing in drawings if drawing.picture} == listed


@pytest.mark.slow
def test_shared_code_names_no_systems_types_of_event() -> None:
    """It asks the system's declaration, and reads only the events and facts that many systems have."""
    workloads = ROOT / "workloads" / "faultlab"
    emitted = re.compile(r'(?:\b_?tell|\.emit|\.report)\(\s*"([A-Z]\w+)"')
    own = {name for path in workloads.rglob("*.py") for name in emitted.findall(path.read_text())}
    modules = {path.stem for path in (workloads / "contract" / "facts").glob("*.py")}
    modules -= {"__init__", "common"}
    for name in modules:
        declared = vars(importlib.import_module(f"faultlab.contract.facts.{name}")).values()
        own |= {event for each in declared for event in getattr(each, "EVENTS", ())}
    own -= {"Started", "RoleChanged", "LeaderElected", "LeaderKnown", "LeaderLost", "Follows"}
    own -= {"Accepted"}  # also a condition of a Scenario
    assert {"ShardLed", "FencingRequested", "Overlap", "Decided"} <= own
    constants = [re.sub("(?<=.)([A-Z])", r"_\1", name).upper() for name in own]
    named = re.compile(
        rf'"(?:{"|".join(own)})"|\bfacts(?:\.| import .*\b)(?:{"|".join(modules)})\b'
        rf"|faultlab\.contract\S* import .*\b(?:{'|'.join(constants)})\b"
    )
    shared = [
        path
        for top in ("operator", "cli", "search")
        for path in (ROOT / top).rglob("*.py")
        if not {OPERATOR / "systems", OPERATOR / "runs" / "upgrade"} & {*path.parents}
    ]
    found = {str(path.relative_to(ROOT)): named.findall(path.read_text()) for path in shared}
    assert {path: words for path, words in found.items() if words} == {}
