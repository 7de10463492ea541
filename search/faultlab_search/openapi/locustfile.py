"""Writes the Locust file. Text from a document or a service enters it only as Python literals."""

from collections.abc import Iterable, Sequence
from pathlib import Path

import jinja2

from faultlab.load.api_calls import Call, Login
from faultlab.load.browser import Form
from faultlab_search.openapi.options import LoadOptions
from faultlab_search.openapi.pace import Pace, choose_pace
from faultlab_search.openapi.pages import PageTrial


def name_variables(headers: Iterable[str]) -> dict[str, str]:
    """Returns, for each header, the environment variable from which the load reads its value."""
    return {header: f"HEADER_{number}_TOKEN" for number, header in enumerate(headers, 1)}


def render_locustfile(
    calls: Sequence[Call],
    login: Login | None,
    headers: Iterable[str],
    host_header: str | None = None,
    pace: Pace | None = None,
) -> str:
    """Returns a Locust file that sends the calls, and audits the creates that have a reader."""
    has_audit = any(call.audit for call in calls)
    return _render(
        "locustfile.py.j2",
        headers,
        host_header,
        calls=calls,
        login=login,
        has_audit=has_audit,
        pace=pace or Pace(),
    )


def render_pages(trial: PageTrial, options: LoadOptions) -> str:
    """Returns a Locust file that gets the trial's pages and submits its forms."""
    names = [f"GET {page}" for page in trial.pages] + [form.name for form in trial.forms]
    pace = choose_pace([trial.fastest_s[name] for name in names])
    if not options.explores:  # Nobody has asked for this load, so it must not pile requests up.
        pace = pace._replace(max_in_flight=1)
    return _render(
        "pages.py.j2", options.headers, options.host_header, trial=trial, pace=pace, format_form=_format_form
    )


def _render(template: str, headers: Iterable[str], host_header: str | None, **values: object) -> str:
    environment = jinja2.Environment(loader=jinja2.PackageLoader(__package__, "."), trim_blocks=True)
    return environment.get_template(template).render(
        values,
        host_header=host_header,
        variables=name_variables(headers),
        quote=ascii,
        format_call=_format_call,
    )


def _format_form(form: Form) -> str:
    """Returns the expression that creates the form, without the arguments that have their default."""
    arguments = [ascii(form.page), ascii(form.action)]
    for field, default in Form._field_defaults.items():
        if getattr(form, field) != default:
            arguments.append(f"{field}={getattr(form, field)!a}")
    return f"Form({', '.join(arguments)})"


def _format_call(call: Call) -> str:
    """Returns the expression that creates the call, without the arguments that have their default."""
    arguments = [ascii(call.name)]
    for field, default in Call._field_defaults.items():
        value = getattr(call, field)
        if value != default:
            arguments.append(f"{field}={_format_call(value) if isinstance(value, Call) else ascii(value)}")
    separator = ", " if call.name.startswith("GET") else ",\n         "
    return f"Call({separator.join(arguments)})"


def save_locustfile(text: str, folder: Path) -> Path:
    """Writes locustfile.py and returns its path. If a different file has that name, a number is added."""
    folder.mkdir(parents=True, exist_ok=True)
    file = folder / "locustfile.py"
    number = 1
    while file.exists() and not (file.is_file() and file.read_bytes() == text.encode()):
        number += 1
        file = folder / f"locustfile_{number}.py"
    file.write_bytes(text.encode())
    return file
