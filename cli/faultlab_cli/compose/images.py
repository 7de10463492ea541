"""Provides a project's images, under names of the lab's own. Nothing is pushed, and no user's tag changes."""

import json
import os
import shutil
import subprocess
import tempfile
from collections.abc import Sequence
from contextlib import ExitStack, suppress
from pathlib import Path
from typing import TYPE_CHECKING, Final

from rich.console import Console
from rich.text import Text

from faultlab.text import join_names
from faultlab_cli.cluster.kube import Document, Kube
from faultlab_cli.compose.names import to_label, to_unique_label
from faultlab_cli.compose.project import Project
from faultlab_cli.compose.translation import get_image
from faultlab_cli.errors import CliError
from faultlab_cli.images import (
    build_folder,
    build_masker,
    open_resolver,
    show_progress_bar,
    warn_of_substitution,
)
from faultlab_cli.lab import get_home
from faultlab_embedded.images.errors import ImageError

if TYPE_CHECKING:
    from faultlab_embedded.images.folders.registry import Folder

REPOSITORY: Final = "localhost/faultlab-compose"
"""No node looks for such an image in a public registry."""


def provide_embedded(
    project: Project, folders: dict[str, "Folder"], namespace: str, cleanup: ExitStack, console: Console
) -> dict[str, str]:
    """Builds and fetches the images, and returns the built ones by service. `cleanup` unregisters them."""
    images = {}
    with open_resolver() as resolver:

        def unregister(image: str) -> None:
            with suppress(ImageError):
                resolver.folders.remove(image)

        for name in project.services:
            image = get_image(project, name)
            if name in folders:
                # All worlds of a user share the registry of folders.
                tag = to_unique_label(f"{namespace}:{get_home()}")
                image = images[name] = f"{REPOSITORY}/{to_label(name)}:{tag}"
                resolver.folders.add(image, folders[name])
                cleanup.callback(unregister, image)
            if folder := resolver.folders.find(image):
                build_folder(resolver, name, folder, console)
            else:
                with show_progress_bar(image, console) as progress:
                    warn_of_substitution(resolver.resolve(image, progress).substitution, console)
    return images


def find_kind_cluster(project: Project, kube: Kube) -> str | None:
    """Returns the name of the kind cluster, or None. Raises CliError if a service's `build` needs one."""
    context = kube.kube_context.name if kube.kube_context else ""
    if context.startswith("kind-") and shutil.which("kind") and shutil.which("docker"):
        return context.removeprefix("kind-")
    if built := [name for name, service in project.services.items() if "build" in service]:
        raise CliError(
            f"the lab never pushes an image, so the build of {join_names(built)} needs a context kind-NAME, "
            "and docker and kind on the PATH. On another cluster, replace `build` by `image` with --override"
        )
    return None


def provide_on_kind(project: Project, cluster: str, console: Console) -> dict[str, str]:
    """Builds images, loads all that Docker has into the cluster, and returns the built ones by service.

    Each service also gets the volumes and the health check that its image declares.
    """
    images: dict[str, str] = {}
    by_build: dict[str, str] = {}
    loaded = set()
    for name, service in project.services.items():
        if build := service.get("build"):
            if repr(build) not in by_build:
                console.print(f"Building {name}")
                by_build[repr(build)] = _build(to_label(f"{project.model['name']}-{name}"), build, console)
            images[name] = by_build[repr(build)]
        image = images.get(name) or service["image"]
        inspection = subprocess.run(["docker", "image", "inspect", "--", image], capture_output=True)
        if inspection.returncode:
            continue  # The nodes pull it.
        config = json.loads(inspection.stdout)[0].get("Config") or {}
        add_image_volumes(service, config.get("Volumes") or ())
        check = service.setdefault("healthcheck", {})
        if "test" not in check and config.get("Healthcheck"):
            check |= {"test": config["Healthcheck"].get("Test"), "is_from_image": True}
        if image not in loaded:
            loaded.add(image)
            console.print(f"Loading {image} into the cluster", highlight=False, soft_wrap=True)
            command = ["kind", "load", "docker-image", "--name", cluster, image]
            process = subprocess.run(command, capture_output=True, text=True)
            if process.returncode and build:  # The nodes can still pull any other image.
                raise CliError(f"kind could not load {image}: {process.stderr[-1000:]}")
    return images


def _build(name: str, build: Document, console: Console) -> str:
    """Runs `docker build`, and returns a tag that changes with the image. Raises CliError."""
    arguments = get_build_arguments(build)
    masker = build_masker(arguments)
    with tempfile.TemporaryDirectory() as folder:
        id_file = Path(folder, "id")
        dockerfile = Path(build.get("dockerfile", "Dockerfile"))
        if "dockerfile_inline" in build:
            dockerfile = Path(folder, "Dockerfile")
            dockerfile.write_text(build["dockerfile_inline"], "utf-8")
        elif os.path.isabs(build["context"]):  # Otherwise it is a URL.
            dockerfile = build["context"] / dockerfile
        command = ["docker", "build", "--force-rm", f"--iidfile={id_file}", f"--file={dockerfile}"]
        environment = dict(os.environ)
        for key, value in arguments.items():
            if masker.mask_value(key, value) == value:
                command.append(f"--build-arg={key}={value}")
            else:  # Other users can read a command line.
                command.append(f"--build-arg={key}")
                environment[key] = value
        command += [
            f"--build-context={key}={path}" for key, path in build.get("additional_contexts", {}).items()
        ]
        command += [f"--target={build.get('target', '')}", "--", build["context"]]
        with subprocess.Popen(
            command, env=environment, stdout=subprocess.PIPE, stderr=subprocess.STDOUT
        ) as process:
            for line in process.stdout or ():
                text = masker.mask(Text.from_ansi(line.decode(errors="replace")).plain.rstrip())
                console.print(f"  {text}", style="dim", highlight=False, soft_wrap=True)
        if process.returncode:
            raise CliError(f"`docker build` failed for {name}: its output is above")
        image_id = id_file.read_text().strip()
    image = f"{REPOSITORY}/{name}:{image_id.removeprefix('sha256:')[:12]}"
    if subprocess.run(["docker", "tag", image_id, image]).returncode:
        raise CliError(f"Docker does not have the image that it built for {name}: use its default builder")
    return image


def get_build_arguments(build: Document) -> dict[str, str]:
    return {name: value for name, value in build.get("args", {}).items() if value is not None}


def add_image_volumes(service: Document, paths: Sequence[str]) -> None:
    """Adds an anonymous volume for each `VOLUME` of the image. The service's own mounts replace them."""
    service["volumes"] = [
        *({"type": "volume", "target": path} for path in paths),
        *service.get("volumes", ()),
    ]
