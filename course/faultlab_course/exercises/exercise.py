"""Reads the exercises. Signatures and solutions come from the protocols' source, so they cannot drift."""

import ast
import textwrap
import tomllib
from functools import cache
from pathlib import Path

import msgspec

import faultlab

_TEXTS = Path(__file__).with_name("texts")
_PACKAGES = Path(faultlab.__file__).parents[1]


class Function(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """A function of a protocol that the student writes."""

    module: str
    name: str
    contract: str
    """The stub's docstring, with the inputs and the result. The real one would give the answer away."""
    of_class: str | None = None

    @property
    def path(self) -> str:
        """The path of the function's file, relative to the folder that contains the package."""
        return self.module.replace(".", "/") + ".py"


class Definition(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """One file of `texts/`."""

    order: int
    title: str
    task: str
    legend: str
    """Explains how to read the diagram of a disaster."""
    hints: tuple[str, ...]
    afterword: str
    """Shown with the solution."""
    imports: str = ""
    solution_imports: str = ""
    """The imports that only the solution needs."""
    functions: tuple[Function, ...]
    harnesses: tuple[str, ...]
    """The harnesses, each as `MODULE.CLASS`."""


class Exercise(msgspec.Struct, frozen=True, kw_only=True, rename="camel"):
    """What the terminal and the browser show of an exercise."""

    name: str
    title: str
    task: str
    legend: str
    hints: tuple[str, ...]
    afterword: str
    stub: str
    solution: str
    source: str
    """The file that holds the solution."""


@cache
def load_definitions() -> dict[str, Definition]:
    """Returns the exercises' files by name, in the order of the course."""
    by_name = {
        path.stem: msgspec.convert(tomllib.loads(path.read_text(encoding="utf-8")), Definition)
        for path in _TEXTS.glob("*.toml")
    }
    return dict(sorted(by_name.items(), key=lambda name_and_definition: name_and_definition[1].order))


@cache
def list_exercises() -> tuple[Exercise, ...]:
    """Returns all exercises, in the order of the course."""
    return tuple(_build_exercise(name, definition) for name, definition in load_definitions().items())


def _build_exercise(name: str, definition: Definition) -> Exercise:
    """Builds an exercise whose stub and solution come from the source of the protocol's functions."""
    stubs: list[str] = []
    solutions: list[str] = []
    for function in definition.functions:
        signature, source = _read_source(function)
        docstring = textwrap.indent(f'"""{function.contract.strip()}\n"""', "    ")
        stubs.append(f"{signature}\n{docstring}\n    raise NotImplementedError")
        solutions.append(source)
    imports = definition.imports.strip()
    return Exercise(
        name=name,
        title=definition.title,
        task=definition.task.strip(),
        legend=definition.legend,
        hints=definition.hints,
        afterword=definition.afterword.strip(),
        stub=_join_source(imports, stubs),
        solution=_join_source(f"{definition.solution_imports}\n\n{imports}".strip(), solutions),
        source=definition.functions[0].path,
    )


def _join_source(imports: str, functions: list[str]) -> str:
    """Returns the source of a module with the imports and the functions, two blank lines apart."""
    return "\n\n\n".join([imports, *functions]).lstrip() + "\n"


def _read_source(function: Function) -> tuple[str, str]:
    """Returns a function's signature and its whole source, without importing its module."""
    text = (_PACKAGES / function.path).read_text(encoding="utf-8")
    body = ast.parse(text).body
    if function.of_class:
        body = next(
            node for node in body if isinstance(node, ast.ClassDef) and node.name == function.of_class
        ).body
    definition = next(
        node
        for node in body
        if isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef) and node.name == function.name
    )
    lines = text.splitlines()
    signature = lines[definition.lineno - 1 : definition.body[0].lineno - 1]
    source = lines[definition.lineno - 1 : definition.end_lineno]
    return textwrap.dedent("\n".join(signature)), textwrap.dedent("\n".join(source))
