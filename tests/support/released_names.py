"""Lists the names that stored data, other processes and users' programs depend on.

    python -m tests.support.released_names > names.json

The output maps a subject, such as a class, to its names. Run it in a process of its own: it imports every
module of the lab, and Locust patches the standard library when it is imported.
"""

import ast
import dataclasses
import enum
import inspect
import json
import pkgutil
import re
from importlib import import_module
from pathlib import Path

import msgspec
import pydantic

ROOT = Path.cwd()
SOURCE_FOLDERS = ("workloads", "operator", "chaos", "embedded", "cli")
PUBLIC_PACKAGES = (
    "faultlab.checker",
    "faultlab.client",
    "faultlab.history",
    "faultlab.locks",
    "faultlab_embedded.world",
    "faultlab_operator.api",
)
FIXTURE_CLASSES = (
    "faultlab_pytest.cluster.Cluster",
    "faultlab_pytest.lab.Lab",
    "faultlab_pytest.process.Process",
    "faultlab_pytest.result.Result",
    "faultlab_pytest.world.KubernetesWorld",
)
"""What the pytest plugin's fixtures return."""
PROGRAMS = ("locustfile.py", "vdso_reader.py")
"""Modules that define a class, but start to work when they are imported."""
ROUTE_CALL = re.compile(r"(?:web\.|\.add_|\bapp\.)(get|post|put|delete)$")


def find_modules():
    """Returns the path of each module of the lab, by the module's name."""
    modules = {}
    for folder in SOURCE_FOLDERS:
        for path in sorted((ROOT / folder).glob("faultlab*/**/*.py")):
            name = ".".join(path.relative_to(ROOT / folder).with_suffix("").parts)
            modules[name.removesuffix(".__init__")] = path
    return modules


def import_modules(modules):
    """Imports the modules that define a class."""
    imported = []
    for name, path in modules.items():
        if "\nclass " in path.read_text() and path.name not in PROGRAMS:
            imported.append(import_module(name))
    return imported


def is_ours(value):
    return str(getattr(value, "__module__", "")).startswith("faultlab")


def locate(cls):
    return f"{cls.__module__}:{cls.__qualname__}"


def list_serialized_names(cls):
    """Returns the tag, fields or values with which instances of the class are encoded."""
    if issubclass(cls, enum.Enum):
        return [str(member.value) for member in cls if isinstance(member.value, str)]
    if issubclass(cls, pydantic.BaseModel):
        return [field.alias or name for name, field in cls.model_fields.items()]
    if dataclasses.is_dataclass(cls):
        return [field.name for field in dataclasses.fields(cls)]
    config = cls.__struct_config__
    names = list(cls.__struct_encode_fields__)
    if config.array_like:
        # An array has no keys, so a field's position is what must stay.
        names = [f"{position}:{name}" for position, name in enumerate(names)]
    if config.tag is not None:
        names.append(f"tag {config.tag_field}={config.tag}")
    return names


def collect_serialized(modules):
    """Returns the names of every Struct, model and enum, and of the dataclasses that are stored as JSON."""
    found = {}
    for module in modules:
        for cls in list(vars(module).values()):
            if not inspect.isclass(cls) or cls.__module__ != module.__name__:
                continue
            is_stored_dataclass = dataclasses.is_dataclass(cls) and module.__name__ in (
                "faultlab_embedded.images.image",
                "faultlab_embedded.world.home",
            )
            if is_stored_dataclass or issubclass(cls, msgspec.Struct | pydantic.BaseModel | enum.Enum):
                found[f"serialized {locate(cls)}"] = list_serialized_names(cls)
    return found


def list_parameters(name, function):
    """Returns a name such as `acquire(1:ttl)` for each parameter that a caller can pass."""
    names = []
    for position, parameter in enumerate(inspect.signature(function).parameters.values()):
        if parameter.kind is parameter.KEYWORD_ONLY:
            names.append(f"{name}({parameter.name})")
        elif parameter.kind is parameter.POSITIONAL_OR_KEYWORD and parameter.name not in ("self", "cls"):
            names.append(f"{name}({position}:{parameter.name})")
    return names


def list_members(value):
    """Returns a function's parameters, or a class's public members with their parameters."""
    if inspect.isfunction(value):
        return list_parameters("", value)
    if not inspect.isclass(value) or not is_ours(value):
        return []
    names = set()
    for base in filter(is_ours, value.__mro__):
        for name in {*vars(base), *inspect.get_annotations(base)}:
            if name.startswith("_") and name != "__init__":
                continue
            names.add(name)
            method = inspect.getattr_static(value, name, None)
            method = getattr(method, "__func__", method)
            if inspect.isfunction(method) and is_ours(method):
                names.update(list_parameters(name, method))
        if inspect.isfunction(constructor := vars(base).get("__init__")):
            names.update(assigned_attributes(constructor))
    return [name for name in names if name != "__init__" and not name.startswith("model_")]


def assigned_attributes(constructor):
    try:
        source = inspect.getsource(constructor)
    except OSError:  # A dataclass generates its constructor.
        return []
    return re.findall(r"\bself\.([a-z]\w*)(?:: [^=\n]+)? = ", source)


def collect_exports():
    found = {}
    for package in PUBLIC_PACKAGES:
        module = import_module(package)
        for name in module.__all__:
            found[f"export {package}.{name}"] = list_members(getattr(module, name))
    for path in FIXTURE_CLASSES:
        # Users do not construct these classes, so their constructors may change.
        members = list_members(pkgutil.resolve_name(path))
        found[f"export {path}"] = [member for member in members if not member.startswith("__init__")]
    return found


def collect_exercises():
    """Returns the functions of each student's file, and the members of what the file imports."""
    from faultlab.course.exercises.exercise import list_exercises

    found = {}
    for exercise in list_exercises():
        namespace = {}
        exec(exercise.stub, namespace)
        names = []
        for name, value in namespace.items():
            if name.startswith("__"):
                continue
            names.append(name)
            if inspect.isfunction(value):
                names += list_parameters(name, value)
            else:
                names += [f"{name}.{member}" for member in list_members(value)]
        found[f"exercise {exercise.name}"] = names
    return found


def evaluate_path(expression, module_name):
    """Returns a route's path, or only its constant end if it begins with a local variable."""
    if isinstance(expression, ast.Constant):
        return expression.value
    try:
        return eval(ast.unparse(expression), vars(import_module(module_name)))
    except NameError:
        return f"...{expression.right.value}" if isinstance(expression, ast.BinOp) else None


def collect_routes(modules):
    found = {}
    for name, path in modules.items():
        for node in ast.walk(ast.parse(path.read_text())):
            if not isinstance(node, ast.Call) or not node.args or not isinstance(node.func, ast.Attribute):
                continue
            call = ROUTE_CALL.search(ast.unparse(node.func))
            route = call and evaluate_path(node.args[0], name)
            if isinstance(route, str) and route.startswith(("/", ".../")):
                found.setdefault(f"routes {name.partition('.')[0]}", []).append(f"{call[1].upper()} {route}")
    return found


def collect_metrics():
    """Returns each metric's type and labels from docs/reference/metrics.md."""
    found = {}
    for line in (ROOT / "docs/reference/metrics.md").read_text().splitlines():
        if line.startswith("| `faultlab_"):
            name, *columns = (cell.strip() for cell in line.strip("|").split("|")[:-1])
            found.setdefault(f"metric {name.strip('`')}", []).extend(re.findall(r"\w+", " ".join(columns)))
    return found


def main():
    modules = find_modules()
    found = collect_serialized(import_modules(modules))
    found |= collect_exports() | collect_exercises() | collect_routes(modules) | collect_metrics()
    lines = [f"{json.dumps(subject)}: {json.dumps(sorted(set(found[subject])))}" for subject in sorted(found)]
    print("{\n" + ",\n".join(lines) + "\n}")


if __name__ == "__main__":
    main()
