"""Masks the users' text in Locust's page, report and tables, as the load serves them and a run stores them.

The functions raise ValueError or csv.Error for a text of another format.
"""

import csv
import io
import json
from collections.abc import Callable
from typing import Any, Final

from faultlab.contract.spreadsheets import USER_TEXT_COLUMNS, read_table

_PAGE_DATA: Final = "window.templateArgs = "


def mask_json(text: str, mask: Callable[[str], str]) -> str:
    """Returns the JSON document with the secrets in its string values masked."""
    return json.dumps(_mask_strings(json.loads(text), mask))


def _mask_strings(node: Any, mask: Callable[[str], str]) -> Any:
    """Returns a copy of decoded JSON with the secrets in all string values masked. Keys are unchanged."""
    if isinstance(node, dict):
        return {key: _mask_strings(value, mask) for key, value in node.items()}
    if isinstance(node, list):
        return [_mask_strings(element, mask) for element in node]
    return mask(node) if isinstance(node, str) else node


def mask_table(text: str, mask: Callable[[str], str]) -> str:
    """Returns the CSV text with the secrets in `USER_TEXT_COLUMNS` masked."""
    headings, *rows = read_table(text)
    for row in rows:
        for column, heading in enumerate(headings[: len(row)]):
            if heading in USER_TEXT_COLUMNS:
                row[column] = mask(row[column])
    masked = io.StringIO()
    csv.writer(masked).writerows([headings, *rows])
    return masked.getvalue() if rows else text


def mask_page(page: str, mask: Callable[[str], str], is_secret: Callable[[str], bool]) -> str:
    """Masks the data in Locust's HTML page, but not its script, which has words such as `password:` too.

    Removes the options that hold a secret from the page's form.
    """
    before, found, rest = page.partition(_PAGE_DATA + "{")
    if not found:
        return page
    rest = "{" + rest
    data, end = json.JSONDecoder().raw_decode(rest)
    masked = _mask_strings(data, mask)
    # The form would send the placeholder back as the option's new value.
    for name, option in (data.get("extra_options") or {}).items():
        if is_secret(name) or masked["extra_options"][name] != option:
            del masked["extra_options"][name]
    return before + _PAGE_DATA + json.dumps(masked).replace("<", "\\u003c") + rest[end:]
