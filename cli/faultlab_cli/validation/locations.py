"""Finds the line or the option that a mistake comes from."""

from collections.abc import Iterator, Mapping, Sequence
from typing import Any

import yaml

from faultlab_cli.files.manifest_files import MERGE_TAG, Manifest, find_child_node
from faultlab_cli.validation.mistakes import Diagnostic, FieldPath, Mistake, format_path, starts_with


def locate(
    manifest: Manifest, mistakes: Sequence[Mistake], options: Mapping[FieldPath, str] | None = None
) -> list[Diagnostic]:
    """Returns a diagnostic for each mistake and each duplicate key of the manifest, in the order of their
    lines.

    `options` names the option that set each field which does not come from the file.
    """
    diagnostics = list(_find_duplicate_keys(manifest))
    for mistake in mistakes:
        if causes := _find_responsible_options(mistake, options or {}):
            diagnostics.append(Diagnostic(", ".join(causes), None, str(mistake)))
        else:
            diagnostics.append(
                Diagnostic(manifest.source, _find_mistake_line(manifest, mistake), str(mistake))
            )
    return sorted(diagnostics, key=lambda diagnostic: (diagnostic.line is None, diagnostic.line or 0))


def find_line(manifest: Manifest, path: FieldPath) -> int | None:
    """Returns the line of a field or, if it is not written, of the nearest field around it.

    A field that comes from an anchor has the anchor's line, since it has to be corrected there.
    """
    return _find_field(manifest, path)[0]


def iter_changed_paths(before: Any, after: Any, path: FieldPath = ()) -> Iterator[FieldPath]:
    """Yields the outermost fields in which two documents differ."""
    if isinstance(before, dict) and isinstance(after, dict):
        for name in before.keys() | after.keys():
            if name in before and name in after:
                yield from iter_changed_paths(before[name], after[name], (*path, name))
            else:
                yield (*path, name)
    elif isinstance(before, list) and isinstance(after, list) and len(before) == len(after):
        for index, (old, new) in enumerate(zip(before, after, strict=True)):
            yield from iter_changed_paths(old, new, (*path, index))
    elif before != after or type(before) is not type(after):
        yield path


def _find_responsible_options(mistake: Mistake, options: Mapping[FieldPath, str]) -> list[str]:
    """Returns the command-line options that set the mistake's field or one of its inputs."""
    fields = (mistake.path, *mistake.inputs)
    causes = []
    for path, option in options.items():
        if option not in causes and any(starts_with(field, path) for field in fields):
            causes.append(option)
    return causes


def _find_mistake_line(manifest: Manifest, mistake: Mistake) -> int | None:
    """Returns the mistake's line. A broken rule gets the innermost field around the fields that it reads."""
    written = [path for path in mistake.inputs if _find_field(manifest, path)[1]]
    common = written[0] if written else mistake.path
    while not all(starts_with(path, common) for path in written):
        common = common[:-1]
    return find_line(manifest, common)


def _find_field(manifest: Manifest, path: FieldPath) -> tuple[int | None, bool]:
    """Returns the line of a field or of its nearest ancestor, and whether the field itself is written.

    The line is None if the manifest has no syntax tree.
    """
    node = manifest.node
    if node is None:
        return None, False
    line = node.start_mark.line + 1
    for step in path:
        child = find_child_node(node, step)
        if child is None:
            return line, False
        start, node = child
        line = start.start_mark.line + 1
    return line, True


def _find_duplicate_keys(manifest: Manifest) -> Iterator[Diagnostic]:
    """Yields an error for each duplicate key, since a second `expect` would drop the checks of the first."""
    pending: list[tuple[yaml.Node, FieldPath]] = [] if manifest.node is None else [(manifest.node, ())]
    visited = set()
    while pending:
        node, path = pending.pop()
        if id(node) in visited:
            continue
        visited.add(id(node))
        if isinstance(node, yaml.SequenceNode):
            pending += [(child, (*path, index)) for index, child in enumerate(node.value)]
        elif isinstance(node, yaml.MappingNode):
            lines: dict[str, int] = {}
            for key, value in node.value:
                name = str(key.value)
                line = key.start_mark.line + 1
                if name in lines and key.tag != MERGE_TAG:
                    field = format_path((*path, name))
                    message = f"{field}: duplicate key; merge it with the one on line {lines[name]}"
                    yield Diagnostic(manifest.source, line, message)
                lines[name] = line
                pending.append((value, (*path, name)))
