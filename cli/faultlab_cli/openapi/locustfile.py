"""Writes the Locust file. Text from a document or a service enters it only as Python literals."""

from collections.abc import Iterable, Sequence
from importlib.resources import files
from pathlib import Path

import jinja2

from faultlab.load.api_calls import Call, Login


def name_variables(headers: Iterable[str]) -> dict[str, str]:
    """Returns, for each header, the environment variable from which the load reads its value."""
    return {header: f"HEADER_{number}_TOKEN" for number, header in enumerate(headers, 1)}


def render_locustfile(
    calls: Sequence[Call], login: Login | None, headers: Iterable[str], host_header: str | None = None
) -> str:
    """Returns a Locust file that sends the calls, and audits the creates that have a reader."""
    template = files(__package__).joinpath("locustfile.py.j2").read_text("utf-8")
    return jinja2.Template(template, trim_blocks=True).render(
        calls=calls,
        login=login,
        host_header=host_header,
        format_call=_format_call,
        variables=name_variables(headers),
        quote=ascii,
        has_audit=any(call.audit for call in calls),
    )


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
