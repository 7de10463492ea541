"""Guesses which fields of a response are the ids in a path. The trial checks each guess. Does no I/O."""

import itertools
from collections.abc import Collection, Sequence
from typing import Any, Final

from faultlab.load.api_calls import Call, Id
from faultlab_search.openapi.document import Operation, extract_noun, split_words

MAX_GUESSES: Final = 6
_USUAL_FIELDS: Final = ("id", "uid", "uuid", "number", "slug", "name", "login", "username", "key", "code")


def guess_ids(
    source: Operation, fields: Collection[str], item: str, parameters: Sequence[str]
) -> list[tuple[Id, ...]]:
    """Returns the likeliest values for the parameters of the route `item`, among a response's fields.

    Parameters that the source's own path has too keep their values, so an object stays with its parent.
    """
    choices = []
    for index, parameter in enumerate(parameters):
        is_last = index == len(parameters) - 1
        if not is_last and source.route.split("{}")[:-1][: index + 1] == item.split("{}")[: index + 1]:
            choices.append([Id(source.name, f"path:{index}")])
            continue
        words = split_words(parameter)
        names = [words, words[-1:], *([name] for name in _USUAL_FIELDS)]
        if not is_last:
            names = [words, *([*words, name] for name in _USUAL_FIELDS)]
        matches = []
        for name in filter(None, names):
            matches += [field for field in fields if split_words(field)[-len(name) :] == name]
        # An object's own `name` is likelier than its `owner.id` or `owner_id`.
        matches.sort(key=lambda field: 1 if split_words(field) == words else len(split_words(field)))
        ids = [Id(source.name, field) for field in dict.fromkeys(matches)]
        choices.append(ids[: MAX_GUESSES if is_last else 2])
    return list(itertools.islice(itertools.product(*choices), MAX_GUESSES * 3))


def is_declared_id(source: Operation, item: str, parameter: str, field: str) -> bool:
    """Returns whether the names leave no doubt, as with the `id` of POST /notes for /notes/{note_id}."""
    words = split_words(parameter)
    field_words = split_words(field)
    if len(field_words) > 1 and extract_noun(field_words[0]) in ("data", extract_noun(item)):
        del field_words[0]
    return item == source.route + "/{}" and field_words in (words, words[-1:])


def omit_calls(calls: Sequence[Call], names: Collection[str]) -> list[Call]:
    """Returns the calls that have none of these names, and need no id from an omitted call."""
    kept = [call for call in calls if call.name not in names]
    dependent = [
        call.name for call in kept if _refers_to([call.ids, call.params, call.json, call.data], names)
    ]
    return omit_calls(kept, dependent) if dependent else kept


def _refers_to(value: Any, sources: Collection[str]) -> bool:
    """Returns whether a value contains an id that one of these calls supplies."""
    if isinstance(value, Id):
        return value.source in sources
    if isinstance(value, dict):
        value = list(value.values())
    return isinstance(value, list | tuple) and any(_refers_to(item, sources) for item in value)
