"""Decides which of a project's images the embedded world builds from folders, and which ones need kind."""

import os
from typing import TYPE_CHECKING

from faultlab_cli.compose.images import add_image_volumes, get_build_arguments
from faultlab_cli.compose.project import Project
from faultlab_cli.compose.translation import get_image
from faultlab_cli.errors import CliError
from faultlab_cli.images import build_masker, open_resolver
from faultlab_embedded.images.errors import ImageError, UnknownImage

if TYPE_CHECKING:
    from faultlab_embedded.images.folders.registry import Folder


def find_folders(project: Project) -> dict[str, "Folder"]:
    """Returns what the embedded world has to build, by service. Raises CliError for images that need kind."""
    folders = {}
    problems = []
    with open_resolver() as resolver:
        from faultlab_embedded.images.folders import indexes, recipe
        from faultlab_embedded.images.folders.registry import Folder

        for name, service in project.services.items():
            image = problem = get_image(project, name)
            if (build := service.get("build")) and "dockerfile_inline" not in build:
                folder = Folder(
                    build["context"],
                    os.path.join(build["context"], build.get("dockerfile", "Dockerfile")),
                    build.get("target", ""),
                    get_build_arguments(build),
                    pip_variables=indexes.read_shell_variables(),
                )
                try:
                    add_image_volumes(service, recipe.read(image, folder).volumes)
                    folders[name] = folder
                    continue
                except ImageError as error:
                    problem = build_masker(folder.build_args).mask(str(error))
            try:
                if not resolver.folders.find(image):
                    resolver.find_program(image)
            except UnknownImage:
                problems.append(f"\n  {name}: {problem}")
    if problems:
        raise CliError(
            f"the embedded world cannot run these images:{''.join(problems)}\nUse a kind cluster "
            "(--context kind-faultlab), or leave services out with --without"
        )
    return folders
