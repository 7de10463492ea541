"""Notices index settings that are empty only because a build argument was not given. Pure.

pip takes an empty setting as none, and would use the default index. An argument that the user gave as empty
is not missing: it says that the default is meant.
"""

import re
from collections.abc import Mapping

Missing = dict[str, str]
"""Maps each variable that is empty for lack of a build argument to the name of that argument."""

_REFERENCE = r"""["']?\$\{?(\w+)\b(?::?-(?=\}))?(?![:+?-])"""
"""A variable without a default value."""
_ASSIGNED = re.compile(rf"(?<![\w$])(\w+)(?:=|\s+){_REFERENCE}")
_AFTER_INDEX_OPTION = re.compile(rf"(?:index-url|default-index|find-links|[\s+]-[if])[=\s]*{_REFERENCE}")
_WHOLE_VALUE = re.compile(rf"(?:[\s=]|\\n){_REFERENCE}")


def update_after_assignments(missing: Missing, text: str, assigned: Mapping[str, str]) -> Missing:
    """Returns a copy of `missing`, updated after `text`, such as `A=$B`, has assigned these values.

    An assigned variable counts as missing only if it got an empty value from a missing variable.
    """
    origins = dict(_ASSIGNED.findall(text))
    result = {name: argument for name, argument in missing.items() if name not in assigned}
    for name, value in assigned.items():
        if not value.strip() and origins.get(name) in missing:
            result[name] = missing[origins[name]]
    return result


def find_in_index_options(missing: Missing, command: str) -> list[str]:
    """Returns the missing arguments that a command would have given pip as an index."""
    return [missing[name] for name in _AFTER_INDEX_OPTION.findall(command) if name in missing]


def find_in_configuration(missing: Missing, command: str) -> list[str]:
    """Returns the missing arguments that a command would have written as a line or a value of a pip.conf."""
    return [missing[name] for name in _WHOLE_VALUE.findall(command) if name in missing]


def describe(setting: str, argument: str) -> str:
    """Returns the message that a setting is empty, which suggests the `--build-arg` to give."""
    return f"{setting} is empty; it may need a --build-arg {argument}=VALUE, or {argument}= if none is meant"
