"""`faultlab sandbox`: the sandbox in a browser."""

# Imports inside functions are deferred to keep start-up fast.

from typing import Annotated

import typer

from faultlab_cli.errors import CliError
from faultlab_course.errors import CourseError


def _list_links() -> dict[str, str]:
    """Returns the link of each system and each challenge by its name, with the first system first."""
    from faultlab_course.sandbox.contents import build_contents

    links = {}
    for system in build_contents():
        links[system.name] = system.link
        links.update({challenge.name: challenge.link for challenge in system.challenges})
    return links


def _complete(incomplete: str) -> list[str]:
    """Returns the systems and challenges that begin with the typed text, for shell completion."""
    return [name for name in _list_links() if name.startswith(incomplete)]


def sandbox(
    start: Annotated[
        str,
        typer.Argument(
            metavar="[START]",
            help="A system such as `quorum`, a challenge such as `figure-8`, or a sandbox link in quotes.",
            autocompletion=_complete,
        ),
    ] = "raft",
    port: Annotated[
        int,
        typer.Option(
            min=0, max=65535, help="The port on localhost; 0 means 8087, or a free port if that is taken."
        ),
    ] = 0,
    no_open: Annotated[bool, typer.Option("--no-open", help="Only print the link.")] = False,
) -> None:
    """Open the sandbox in a browser: crash members, cut links and drop messages yourself.

    Serves it on localhost until Ctrl-C. It works on any operating system, and downloads nothing.
    """
    fragment = _find_fragment(start)
    from faultlab_course.cli.learn import web_server

    web_server.serve(fragment, port, open_browser=not no_open)


def _find_fragment(start: str) -> str:
    """Returns the fragment of the link to a system, a challenge or another link's state. Raises CliError."""
    from faultlab_course.sandbox.links import format_link, parse_link

    fragment = start.rpartition("#")[2]
    if fragment.startswith("sandbox="):
        try:
            return format_link(parse_link(fragment))
        except CourseError as error:
            raise CliError(f"this link cannot be opened: {error}") from error
    links = _list_links()
    if start not in links:
        raise CliError(
            f"the sandbox has no system or challenge {start[:60]!r}; choose from {', '.join(links)}, "
            "or give a link that has #sandbox="
        )
    return links[start]
