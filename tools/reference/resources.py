"""A page for each kind, with an example from the library and a table for each object of its schema."""

import re
from collections.abc import Callable, Hashable, Iterator
from functools import cache
from typing import Any, Final

from faultlab_cli.bundled.library import FAULTS as FAULT_LIBRARY
from faultlab_cli.reference.checks import explain_checks, read_library
from faultlab_cli.reference.fields import (
    PRESERVE_UNKNOWN_FIELDS,
    SCENARIO,
    Field,
    Kind,
    load_kinds,
    parse_documents,
    to_flow_yaml,
)
from faultlab_operator.faults import FAULTS
from faultlab_operator.systems import SYSTEMS
from reference.markdown import anchor, blocks, code, prose, slug, table, text, yaml_block
from reference.shared import list_shared

Document = dict[str, Any]
_LOAD: Final = "LoadTest"
MAX_REPEATED: Final = 30
"""A description of up to this many characters is repeated, unless its object is linked to anyway."""
_FORMATS: Final = {
    "amount": "RaftCluster.spec.storage.size",
    "image": "RaftCluster.spec.image",
    "percentage": "NetworkFault.spec.loss.percent",
    "relative path": "LoadTest.spec.locustfile.path",
    "Secret name": "ExistingSystem.spec.credentials.secretName",
    "system name": "LoadTest.spec.system.name",
}
"""The formats that the index describes once, each with a field whose limits and rules define it."""
_REDUNDANT_ADVICE: Final = re.compile(
    r"(.* must .*?): write for example .*|(.* belongs? to .*?): (?:write|leave) .*"
)
"""Matches a rule whose advice only repeats it. The group that matches is the rule without the advice."""


def pages() -> dict[str, str]:
    return {
        "resources/README.md": _index(),
        **{f"resources/{_file(kind)}": _page(kind) for kind in load_kinds().values()},
    }


def _file(kind: Kind) -> str:
    return f"{kind.name.lower()}.md"


def _link(kind: Kind, fragment: str = "") -> str:
    return f"[{kind.name}]({_file(kind)}{fragment})"


def _index() -> str:
    sections = []
    for heading, names in {"Runs": (SCENARIO, _LOAD), "Faults": FAULTS, "Systems": SYSTEMS}.items():
        kinds = [load_kinds()[name] for name in names]
        rows = [
            (_link(kind), ", ".join(map(code, kind.short_names)), text(kind.root.description))
            for kind in kinds
        ]
        sections += [f"## {heading}", table(("kind", "short name", "description"), rows)]
    sections.append(prose("resources"))
    for title, rules in _find_shared_rules().items():
        sections += [f"### {title}", _list_rules(rules)]
    formats = [
        (anchor("format", name) + name, "<br>".join(constraints))
        for constraints, name in _name_formats().items()
    ]
    sections += ["## Formats", table(("format", "constraints"), formats)]
    return blocks("# Resources", *sections)


def _page(kind: Kind) -> str:
    root = kind.root
    names = ", ".join(map(code, (kind.plural, *kind.short_names)))
    return blocks(
        f"# {kind.name}",
        text(root.description),
        f"In commands: {names}. [Types and conventions](README.md#conventions).",
        prose("scenario") if kind.name == SCENARIO else _example(kind),
        _own_checks(kind),
        "## Manifest",
        _list_top_fields(root),
        _rules(root),
        *(section for child in root.children.values() for section in _sections(child)),
    )


def _list_top_fields(root: Field) -> str:
    """Links to the fields of a whole manifest. The index describes those that every kind has."""
    common = []
    own = []
    for field in root.children.values():
        if field.children:
            own.append(_name(field) + (" (**required**)" if field.required else ""))
        else:
            common.append(f"{anchor(field.name)}[{code(field.name)}](README.md#{slug(field.name)})")
    return f"- As in every kind: {', '.join(common)}\n- Described below: {', '.join(own)}"


def _own_checks(kind: Kind) -> str:
    own = [name for name, reference in explain_checks().items() if kind.name in reference.systems]
    links = ", ".join(f"[{code(name)}](../checks.md#{slug(name)})" for name in own)
    return f"## Checks\n\nBesides the [general checks](../checks.md), it has {links}." if own else ""


def _sections(field: Field) -> Iterator[str]:
    """An object's anchor is at its own section; any other field's is in its parent's table."""
    if not _has_section(field):
        return
    is_top = len(field.path) == 1
    yield f"## {field.name}" if is_top else f"{anchor(*field.path)}\n\n### {'.'.join(field.path)}"
    yield text(field.description)
    if field.type != "object":
        entry = _describe_entry(field)
        yield f"Each entry: {entry}" if entry else "Each entry has these fields:"
    if field.layers[-1].get(PRESERVE_UNKNOWN_FIELDS):
        yield (
            f"**The fields depend on the kind:** {_link_kinds(field)}. The table has only those that the "
            "scenario itself reads."
        )
    yield _fields(field)
    yield _rules(field)
    for child in field.children.values():
        yield from _sections(child)


def _link_kinds(field: Field) -> str:
    """Links to the kinds of the nested manifest in which the field lies."""
    manifest = field.kind.root
    below = list(field.path)
    while not manifest.nested_kinds:
        manifest = manifest.children[below.pop(0)]
    having = []
    for kind in manifest.nested_kinds:
        paths = {nested.path for nested in kind.root.walk()}
        if tuple(below) in paths:
            having.append(kind)
    return ", ".join(_link(kind, f"#{slug(*below)}") for kind in having)


def _fields(parent: Field) -> str:
    """Returns a table of the object's own fields, and links to those that are described elsewhere."""
    rows = []
    shared = []
    below = []
    is_status = parent.path[0] == "status"
    pairs = [(field, _find_first(field, _identify_field)) for field in parent.children.values()]
    owners = {
        _name_owner(first)
        for field, first in pairs
        if field.children or len(_describe_field(field)) > MAX_REPEATED
    }
    for field, first in pairs:
        # Only a spec's table summarizes its objects, because a reader chooses among them there.
        if is_status and _has_section(field):
            below.append(_name(field))
        elif _is_same(first, field) or _name_owner(first) not in owners:
            rows.append((_name(field), field.type, _default(field), _summarize_field(field)))
        else:
            required = " (**required**)" if field.required and not is_status else ""
            shared.append((_name_owner(first), _link_shared(field, first) + required))
    links = list_shared(shared)
    if below:
        links = f"- Described below: {', '.join(below)}\n{links}".strip()
    if not rows:
        return links
    if is_status:
        own = table(("field", "type", "description"), [(*row[:2], row[3]) for row in rows])
    else:
        own = table(("field", "type", "default", "description"), rows)
    return blocks(own, links)


def _name_owner(field: Field) -> str:
    return field.full_name.rpartition(".")[0]


def _name(field: Field) -> str:
    if not field.children:
        return anchor(*field.path) + code(field.name)
    if _has_section(field):
        return f"[{code(field.name)}](#{slug(*field.path)})"
    return _link_shared(field, _find_first(field, _identify_type))


def _link_shared(field: Field, first: Field) -> str:
    """Returns the anchors of the field and of all fields in it, and the link to their description."""
    anchors = "".join(anchor(*inner.path) for inner in (field, *field.walk()))
    return f"{anchors}[{code(field.name)}]({_file(first.kind)}#{slug(*first.path)})"


def _has_section(field: Field) -> bool:
    return bool(field.children) and _is_same(field, _find_first(field, _identify_type))


def _is_same(field: Field, other: Field) -> bool:
    return field.full_name == other.full_name


def _identify_field(field: Field) -> Hashable:
    """Returns all that the reference says about a field and its contents."""
    return field.name, field.type, _default(field), _describe_field(field), _identify_type(field)


def _identify_type(field: Field) -> Hashable:
    """Returns all that the reference says about an object's contents, whatever the object is called."""
    if field.children and (len(field.path) == 1 or field.layers[-1].get(PRESERVE_UNKNOWN_FIELDS)):
        return field.full_name
    children = tuple(map(_identify_field, field.children.values()))
    return field.path[0], _describe_entry(field), tuple(field.rules), children


def _find_first(field: Field, identify: Callable[[Field], Hashable]) -> Field:
    """Returns the least nested of the fields for which `identify` returns the same as for this one."""
    return _index_fields(identify)[identify(field)]


@cache
def _index_fields(identify: Callable[[Field], Hashable]) -> dict[Hashable, Field]:
    first: dict[Hashable, Field] = {}
    # A Scenario consists of the other kinds, so it links to them.
    kinds = [load_kinds()[name] for name in (*SYSTEMS, *FAULTS, _LOAD, SCENARIO)]
    fields = [field for kind in kinds for field in kind.root.walk()]
    for field in sorted(fields, key=lambda field: len(field.path)):
        first.setdefault(identify(field), field)
    return first


def _describe_entry(field: Field) -> str:
    """Returns the description of a list's or map's entries, if they have one of their own."""
    own = " ".join(field.layers[-1].get("description", "").split())
    return text(own) if own != field.description else ""


def _default(field: Field) -> str:
    if field.required:
        return "**required**"
    return code(field.default) if field.default else ""


def _describe_field(field: Field) -> str:
    lines = _describe_with_values(field)
    if field.path[0] == "status":
        return "<br>".join(lines)
    constraints = _list_constraints(field)
    if name := _name_formats().get(constraints):
        lines.append(f"*Format:* [{name}](README.md#{slug('format', name)}).")
    else:
        lines += constraints
    return "<br>".join(lines)


def _describe_with_values(field: Field) -> list[str]:
    """Returns the field's description, and a line with its allowed values unless it explains them all."""
    description = text(field.description)
    if not field.values:
        return [description]
    # A description explains a value in a sentence that begins with the value and a colon.
    explained = re.compile(rf"(?:^|(?<=\. ))({'|'.join(map(re.escape, field.values))})(?=:)")
    if {*explained.findall(description)} == {*field.values}:
        return [explained.sub(r"`\1`", description)]
    if {*field.values} <= {*_check_names()}:
        return [description, "The names are in [Checks and anomalies](../checks.md)."]
    names = [_link(load_kinds()[name]) if name in load_kinds() else code(name) for name in field.values]
    return [description, f"One of {', '.join(names)}."]


def _list_constraints(field: Field) -> tuple[str, ...]:
    """Returns a line for the field's limits, and one for each rule unless the field is an object."""
    lines = [f"*Limits:* {'; '.join(field.limits)}."] if field.limits else []
    if not field.children:
        lines += [f"*Rule:* {text(rule)}." for rule in field.rules]
    return tuple(lines)


@cache
def _name_formats() -> dict[tuple[str, ...], str]:
    """Returns the name of each format, by its constraints."""
    fields = {field.full_name: field for kind in load_kinds().values() for field in kind.root.walk()}
    return {_list_constraints(fields[example]): name for name, example in _FORMATS.items()}


def _summarize_field(field: Field) -> str:
    """Returns the text of a field's row. That has only the first sentence if a section has the rest."""
    description, *others = _describe_field(field).split("<br>")
    if _has_section(field):
        description = re.split(r"(?<=\.) ", description)[0]
    return "<br>".join([description, *others])


@cache
def _check_names() -> list[str]:
    names: list[str] = []
    for reference in explain_checks().values():
        names += [name for name in (reference.check.name, reference.check.anomaly) if name]
    return names


@cache
def _find_shared_rules() -> dict[str, list[str]]:
    """Returns the rules that all objects of a family have, by the title of their section in the index."""
    roots = {name: kind.root for name, kind in load_kinds().items()}
    families = {
        "Rules for every system": [roots[name] for name in SYSTEMS],
        "Rules for every fault but a partition or a NodeFault": [
            roots[name] for name in FAULTS if name not in ("NetworkPartition", "NodeFault")
        ],
        "Rules for the spec of every fault": [roots[name].children["spec"] for name in FAULTS],
        "Rules for every target": [
            roots["ProcessFault"].children["spec"].children["target"],
            roots["NetworkFault"].children["spec"].children["between"],
        ],
        "Rules for every load": [
            roots[_LOAD].children["spec"],
            roots[SCENARIO].children["spec"].children["load"],
        ],
    }
    return {
        title: [rule for rule in first.rules if all(rule in other.rules for other in others)]
        for title, (first, *others) in families.items()
    }


def _rules(field: Field) -> str:
    """Lists an object's own rules, and links to those of its family."""
    own = list(field.rules)
    lines = []
    for title, rules in _find_shared_rules().items():
        if rules and {*rules} <= {*own}:
            own = [rule for rule in own if rule not in rules]
            lines.append(f"- the [{title.lower()}](README.md#{slug(title)})")
    items = "\n".join([*lines, _list_rules(own)]).strip()
    return f"**Rules:**\n\n{items}" if items else ""


def _list_rules(rules: list[str]) -> str:
    """Lists rules. Those that say the same about several fields become one item."""
    subjects: dict[str, list[str]] = {}
    for rule in rules:
        subject, _, predicate = text(shorten_rule(rule)).partition(" ")
        subjects.setdefault(predicate, []).append(subject)
    return "\n".join(
        f"- {'each of ' if len(names) > 1 else ''}{', '.join(names)} {predicate}"
        for predicate, names in subjects.items()
    )


def shorten_rule(rule: str) -> str:
    """Returns a rule's message without its advice, if that advice follows from the rule."""
    if match := _REDUNDANT_ADVICE.fullmatch(rule):
        return match[1] or match[2]
    return rule


def _example(kind: Kind) -> str:
    if kind.name in FAULTS:
        return _fault_example(kind)
    found = [
        (name, manifest) for name, manifest in _iter_library_manifests() if manifest["kind"] == kind.name
    ]
    # Of middling length: the shortest shows nothing, and the longest is a special case.
    name, manifest = sorted(found, key=lambda example: len(to_flow_yaml(example[1].get("spec", {}))))[
        len(found) // 2
    ]
    whole = {"apiVersion": kind.api_version, "kind": kind.name, "metadata": manifest["metadata"]}
    location = "`spec` is its [`load`](scenario.md#spec-load)"
    if kind.name != _LOAD:
        location = "it is one of its [`systems`](scenario.md#spec-systems)"
    return blocks(
        "## Example",
        yaml_block({**whole, "spec": manifest.get("spec", {})}),
        f"From the scenario [`{name}`](../scenarios.md#{slug(name)}), where {location}.",
    )


def _iter_library_manifests() -> Iterator[tuple[str, Document]]:
    """The library's systems, and its loads on the first kind of them, each with its scenario's name."""
    for name, scenarios in read_library().items():
        for spec in (scenario["spec"] for scenario in scenarios):
            yield from ((name, manifest) for manifest in spec.get("systems", ()))
            if "load" in spec and spec["load"]["system"]["kind"] == next(iter(SYSTEMS)):
                yield name, {"kind": _LOAD, "metadata": {"name": "demo"}, "spec": spec["load"]}


def _fault_example(kind: Kind) -> str:
    own = {name: manifest for name, manifest in _library_faults().items() if manifest["kind"] == kind.name}
    first = min(own, key=lambda name: len(to_flow_yaml(own[name]["spec"])))
    parts = [
        "## Example",
        f"{code(first)}, from [the library](README.md#faults-in-a-scenario): "
        + text(FAULT_LIBRARY.read_summary(first)),
        yaml_block(own.pop(first)),
    ]
    rows = []
    for name, manifest in own.items():
        spec = {key: value for key, value in manifest["spec"].items() if key != "selector"}
        rows.append((code(name), f"{text(FAULT_LIBRARY.read_summary(name))}<br>{code(to_flow_yaml(spec))}"))
    if rows:
        parts.append(table(("other examples", "what it does, and its `spec`"), rows))
    return blocks(*parts)


@cache
def _library_faults() -> dict[str, Document]:
    return {name: parse_documents(FAULT_LIBRARY.read_text(name))[0] for name in FAULT_LIBRARY.list_names()}
