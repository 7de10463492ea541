"""Decides which of a project's images the embedded world builds from folders, and which ones need kind."""

import os
import re
from pathlib import Path
from typing import TYPE_CHECKING, Final, NamedTuple

from faultlab_cli.world.images import build_masker, open_resolver
from faultlab_embedded.images.errors import ImageError, NotPython, UnknownImage
from faultlab_search.compose.images import add_image_volumes, get_build_arguments
from faultlab_search.compose.obstacles import Obstacles, is_tool
from faultlab_search.compose.project import Project
from faultlab_search.compose.translation import get_image

if TYPE_CHECKING:
    from faultlab_embedded.images.folders.registry import Folder
    from faultlab_embedded.images.resolver import Resolver

_PLAIN_IMAGES: Final = {
    "postgres": "postg(res|is)|timescale|pgvector",
    "redis": "redis|valkey|keydb|dragonfly",
    "mysql": "mysql|mariadb|percona",
    "mongo": "mongo",
    "rabbitmq": "rabbitmq",
}
"""The images that may stand in for those whose names match."""


class Builds(NamedTuple):
    """What the embedded world builds, by service."""

    folders: dict[str, Folder]
    skipped: dict[str, list[str]]
    """The steps that it does not run, without secrets."""


def find_builds(project: Project, obstacles: Obstacles) -> Builds:
    """Returns what the embedded world has to build, and adds the images that need kind to `obstacles`."""
    builds = Builds({}, {})
    with open_resolver() as resolver:
        from faultlab_embedded.images.folders import indexes, recipe
        from faultlab_embedded.images.folders.registry import Folder

        for name, service in project.services.items():
            image = get_image(project, name)
            base = service.get("image", "")
            problem = image
            if (build := service.get("build")) and "dockerfile_inline" not in build:
                folder = Folder(
                    build["context"],
                    os.path.join(build["context"], build.get("dockerfile", "Dockerfile")),
                    build.get("target", ""),
                    get_build_arguments(build),
                    pip_variables=indexes.read_shell_variables(),
                )
                paths = [Path(os.path.realpath(path)) for path in (folder.path, folder.dockerfile)]
                if name in obstacles.host_access and not all(
                    path.is_relative_to(project.root) for path in paths
                ):
                    continue  # Nothing outside the project is read.
                masker = build_masker(folder.build_args)
                try:
                    stage = recipe.read(image, folder)
                except NotPython as error:
                    base = masker.mask(error.base)
                    problem = f"it is built from {base}, and is not Python code"
                except ImageError as error:
                    base = ""
                    problem = masker.mask(str(error))
                else:
                    add_image_volumes(service, stage.volumes)
                    builds.folders[name] = folder
                    builds.skipped[name] = [masker.mask(str(step)) for step in stage.skipped]
                    continue
            if not _can_run(resolver, image):
                obstacles.images[name] = problem
                for plain, pattern in _PLAIN_IMAGES.items():
                    if re.search(pattern, base) and not is_tool(name, service) and _can_run(resolver, plain):
                        obstacles.plain_images[name] = plain
    return builds


def _can_run(resolver: Resolver, image: str) -> bool:
    try:
        return bool(resolver.folders.find(image) or resolver.find_program(image))
    except UnknownImage:
        return False
