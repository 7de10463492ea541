"""Fills in a page's forms, and tells from the next page whether one was refused. Does no I/O."""

import re
from collections.abc import Mapping
from typing import Final

from faultlab.load.browser import Form, HtmlForm, find_form, parse_forms
from faultlab_search.openapi.samples import EMAIL
from faultlab_search.openapi.scalars import UNIQUE

_SAMPLES: Final = {
    "email": EMAIL,
    "password": "{password}",
    "url": f"https://faultlab.example/{UNIQUE}",
    "number": "1",
    "range": "1",
    "tel": "+12025550100",  # Reserved for fiction.
    "date": "2040-01-01",
    "datetime-local": "2040-01-01T12:00",
    "time": "12:00",
    "color": "#000000",
}
_SIGN_UP: Final = re.compile("sign[-_ ]?up|regist|join|create.{1,4}account", re.I)
_LOG_IN: Final = re.compile("(log|sign)[-_ ]?(in|on)|session|auth", re.I)
_ERROR: Final = re.compile(
    r"""aria-invalid=["']?true|class=[^<>=]{0,200}(error|invalid|alert-danger)""", re.I
)


def fill_form(shown: HtmlForm, page: str, action: str) -> Form:
    """Returns the form with a sample in each empty field. It has no hidden value, which may be a secret."""
    values = {}
    files = []
    for name, attributes in shown.inputs.items():
        if attributes["type"] == "file":
            files.append(name)
        elif not shown.defaults[name]:
            values[name] = _choose_sample(name, attributes)
    return Form(page, action, shown.button or "", values, files or ())


def _choose_sample(name: str, attributes: Mapping[str, str]) -> str:
    """Returns a value for a field, by its type or else its name."""
    if attributes["type"] in _SAMPLES:
        return attributes.get("min") or _SAMPLES[attributes["type"]]
    if kind := re.search(r"(email|url|date)\]?$", name.lower()):
        return _SAMPLES[kind[1]]
    return UNIQUE


def describe_purpose(form: Form, shown: HtmlForm) -> str:
    """Returns the words that say what a form does: its action, its button, and values such as `_method`'s."""
    words = [form.action, form.button.replace(" ", "-")]
    for name, value in shown.defaults.items():
        if name not in shown.inputs and re.fullmatch(r"[A-Za-z_-]{0,20}|\d+", value):
            words += [name.removesuffix("token"), value]
    return " ".join(words)


def count_passwords(shown: HtmlForm) -> int:
    """Returns the number of fields for a password."""
    return sum(attributes["type"] == "password" for attributes in shown.inputs.values())


def is_sign_up(form: Form) -> bool:
    """Returns whether the form creates an account."""
    return "{password}" in form.values.values() and bool(_SIGN_UP.search(f"{form.action} {form.button}"))


def is_login(form: Form) -> bool:
    """Returns whether the form checks a name and a password."""
    has_one_password = list(form.values.values()).count("{password}") == 1
    is_named = bool(_LOG_IN.search(f"{form.action} {form.button}"))
    return has_one_password and len(form.values) > 1 and is_named and not is_sign_up(form)


def is_refused(form: Form, unique: str, before: str, after: str) -> bool:
    """Returns whether the page `after` a submission shows that the service has not accepted it.

    It then has the same form with new errors or with the submitted values, or it asks for a password.
    `form.page` is the path of that later page.
    """
    shown = find_form(form, after)
    if shown is None:
        asks_before, asks_after = (any(map(count_passwords, parse_forms(page))) for page in (before, after))
        return asks_after and not asks_before
    return (
        count_passwords(shown) > 0
        or any(unique in value for value in shown.defaults.values())
        or len(_ERROR.findall(after)) > len(_ERROR.findall(before))
    )
