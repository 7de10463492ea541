"""Words one message on everything that keeps a project's services from running in a copy. Pure."""

import re
from collections.abc import Collection, Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass, field
from typing import Final

from faultlab_cli.errors import CliError
from faultlab_cli.files.manifest_files import Document
from faultlab_search.compose.stores import identify_server
from faultlab_search.discovery import vocabulary

_DASHBOARD: Final = re.compile(r"\bcelery\b.* flower\b|\bmher/flower\b|\brq-dashboard\b|^\S* flower\b")
"""The dashboard of a task queue, in an image and a command. It often runs from the application's image."""


@dataclass
class Obstacles:
    """What a project must do without, or do otherwise."""

    services: Mapping[str, Document]
    host_access: dict[str, list[str]] = field(default_factory=dict)
    """What each service needs from the host."""
    images: dict[str, str] = field(default_factory=dict)
    """Why the embedded world cannot run each service's image."""
    plain_images: dict[str, str] = field(default_factory=dict)
    """The plain image that the embedded world can run in place of a store's own, by service."""
    others: list[str] = field(default_factory=list)
    """Further problems, each with its remedy."""

    @contextmanager
    def collect(self) -> Iterator[None]:
        """Adds a CliError of the block to `others`."""
        try:
            yield
        except CliError as error:
            self.others.append(str(error))

    def check(self, kind_advice: str = "") -> None:
        """Raises CliError if there is an obstacle. `kind_advice` says how to use kind."""
        lines = []
        if self.host_access:
            lines.append("A copy gets no access to the host:")
            lines += [f"  {name} needs {', '.join(needs)}" for name, needs in self.host_access.items()]
            lines.append(
                "Copy outside files into the project, or add --override FILE. There, `volumes: [PATH]` "
                "puts an empty volume at the container's PATH, and `KEY: !reset null` removes a setting."
            )
        if self.images:
            lines.append("The embedded world cannot run these images:")
            lines += [f"  {name}: {problem}" for name, problem in self.images.items()]
            lines.append(kind_advice)
        for name, image in self.plain_images.items():
            build = ", build: !reset null" if "build" in self.services[name] else ""
            lines.append(
                f"If a plain {image} will do, add --override FILE with "
                f"`services: {{{name}: {{image: {image}{build}}}}}`"
            )
        blocked = {*self.host_access, *self.images}
        spare = [name for name in self.services if name in blocked and name not in self.plain_images]
        if options := [f"--without {name}" for name in spare if is_dispensable(self.services, name, blocked)]:
            lines.append(f"To leave out what the application can do without, add {' '.join(options)}")
        if not lines and len(self.others) == 1:
            raise CliError(self.others[0])
        lines += [problem[0].upper() + problem[1:] for problem in self.others]
        if lines:
            raise CliError("\n".join(["the copy cannot start.", *lines]))


def list_applications(services: Mapping[str, Document]) -> list[str]:
    """Returns the services that are neither stores nor tools such as Adminer."""
    return [
        name for name, service in services.items() if not (identify_server(service) or is_tool(name, service))
    ]


def is_tool(name: str, service: Document) -> bool:
    """Returns whether the service is for monitoring or administration."""
    if _DASHBOARD.search(" ".join([service.get("image", ""), *(service.get("command") or ())])):
        return True
    return vocabulary.matches_name(vocabulary.TOOL, {**service, "name": name})


def is_dispensable(services: Mapping[str, Document], name: str, blocked: Collection[str] = ()) -> bool:
    """Returns whether there is still an application to test without this service and the `blocked` ones."""
    service = services[name]
    if identify_server(service):
        return False
    others = [services[other] for other in list_applications(services) if other not in {name, *blocked}]
    if "build" in service:  # The project's own code is not given up for a ready-made image, or for a worker.
        return any("build" in other and "ports" in other for other in others)
    if is_tool(name, service):
        return True
    return any("build" in other or ("ports" in other and "ports" not in service) for other in others)
