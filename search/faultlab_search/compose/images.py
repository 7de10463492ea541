"""Provides a project's images, under names of the lab's own. Nothing is pushed, and no user's tag changes."""

import json
import os
import re
import shutil
import subprocess
import tempfile
from collections.abc import Sequence
from contextlib import ExitStack, suppress
from pathlib import Path
from string import Template
from typing import TYPE_CHECKING, Final

from rich.console import Console
from rich.text import Text

from faultlab.text import join_names
from faultlab_cli.cluster.kube import Document, Kube
from faultlab_cli.errors import CliError
from faultlab_cli.world.images import (
    build_folder,
    build_masker,
    open_resolver,
    show_progress_bar,
    warn_of_substitution,
)
from faultlab_cli.world.lab import get_home
from faultlab_embedded.images.errors import ImageError
from faultlab_search.compose.names import to_label, to_unique_label
from faultlab_search.compose.project import Project
from faultlab_search.compose.proxies import IMAGE_CONFIGURATION, IMAGE_PORTS, PROXY
from faultlab_search.compose.translation import get_image

if TYPE_CHECKING:
    from faultlab_embedded.images.folders.registry import Folder

REPOSITORY: Final = "localhost/faultlab-compose"
"""No node looks for such an image in a public registry."""
_READ_PROXY_CONFIGURATION: Final = (
    "find /etc/nginx /usr/local/openresty/nginx/conf /opt/bitnami/nginx/conf /etc/haproxy "
    "/usr/local/etc/haproxy -type f -exec cat {} + | head -c 1000000"
)


def provide_embedded(
    project: Project, folders: dict[str, Folder], namespace: str, cleanup: ExitStack, console: Console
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

    Each service also gets what its image declares, such as volumes and a health check. Raises CliError.
    """
    images: dict[str, str] = {}
    by_build: dict[str, str] = {}
    loaded = set()

    def build_once(name: str, build: Document, dependents: tuple[str, ...] = ()) -> str:
        if repr(build) not in by_build:
            contexts = dict(build.get("additional_contexts", {}))
            for key, source in contexts.items():
                if (base := source.removeprefix("service:")) != source:
                    if base not in project.builds or base in dependents:
                        raise CliError(f"the build of {name} needs {base}, which cannot be built before it")
                    image = build_once(base, project.builds[base], (*dependents, name))
                    contexts[key] = f"docker-image://{image}"
            console.print(f"Building {name}")
            label = to_label(f"{project.model['name']}-{name}")
            by_build[repr(build)] = _build(label, build | {"additional_contexts": contexts}, console)
        return by_build[repr(build)]

    for name, service in project.services.items():
        if build := service.get("build"):
            images[name] = build_once(name, build)
        image = images.get(name) or service["image"]
        if not (details := _inspect(image)):
            continue  # The nodes pull it.
        _add_image_settings(service, image, details.get("Config") or {})
        if image not in loaded:
            loaded.add(image)
            console.print(f"Loading {image} into the cluster", highlight=False, soft_wrap=True)
            try:
                _load(image, details, cluster)
            except CliError as error:
                if build:
                    raise
                effect = "The nodes pull it instead, without your login, and may get another version."
                console.print(f"Warning: {error}\n{effect}", highlight=False, soft_wrap=True)
    return images


def _run(*command: str) -> subprocess.CompletedProcess[str]:
    return subprocess.run(command, capture_output=True, encoding="utf-8", errors="replace")


def _inspect(image: str) -> Document | None:
    """Returns Docker's description of an image, or None if it does not have the image."""
    process = _run("docker", "image", "inspect", "--", image)
    return None if process.returncode else json.loads(process.stdout)[0]


def _add_image_settings(service: Document, image: str, config: Document) -> None:
    """Gives the service its image's volumes, health check and ports, and a proxy's configuration."""
    add_image_volumes(service, config.get("Volumes") or ())
    check = service.setdefault("healthcheck", {})
    if "test" not in check and config.get("Healthcheck"):
        check |= {"test": config["Healthcheck"].get("Test"), "is_from_image": True}
    service[IMAGE_PORTS] = list(map(int, re.findall(r"(\d+)/tcp", str(config.get("ExposedPorts")))))
    variables = dict(re.findall(r"(\w+)=(.*)", "\n".join(config.get("Env") or ())))
    # The official images have a variable such as NGINX_VERSION.
    versions = [name for name in variables if name.endswith("_VERSION")]
    if PROXY.search(str([config.get("Entrypoint"), config.get("Cmd"), versions])):
        options = ("--rm", "--network=none", "--no-healthcheck", "--entrypoint=sh")
        text = _run("docker", "run", *options, "--", image, "-c", _READ_PROXY_CONFIGURATION).stdout
        variables |= service.get("environment", {})
        service[IMAGE_CONFIGURATION] = Template(text).safe_substitute(variables)


def _load(image: str, details: Document, cluster: str) -> None:
    """Loads an image into the nodes. Raises CliError."""
    process = _run("kind", "load", "docker-image", "--name", cluster, image)
    if process.returncode:
        # With containerd's image store, a pulled image lists platforms whose layers Docker does not have.
        platform = "/".join(filter(None, map(details.get, ("Os", "Architecture", "Variant"))))
        with tempfile.TemporaryDirectory() as folder:
            archive = os.path.join(folder, "image.tar")
            saved = _run(
                "docker", "image", "save", f"--platform={platform}", f"--output={archive}", "--", image
            )
            if not saved.returncode:
                process = _run("kind", "load", "image-archive", "--name", cluster, archive)
    if process.returncode:
        raise CliError(f"kind could not load {image}: {process.stderr.strip()[-1000:]}")


def _build(name: str, build: Document, console: Console) -> str:
    """Runs `docker build`, and returns a tag that changes with the image. Raises CliError."""
    arguments = get_build_arguments(build)
    masker = build_masker(arguments)
    # The id that --iidfile writes is not always one that Docker knows.
    draft = f"{REPOSITORY}/{name}:draft-{os.getpid()}"
    with tempfile.TemporaryDirectory() as folder:
        dockerfile = Path(build.get("dockerfile", "Dockerfile"))
        if "dockerfile_inline" in build:
            dockerfile = Path(folder, "Dockerfile")
            dockerfile.write_text(build["dockerfile_inline"], "utf-8")
        elif os.path.isabs(build["context"]):  # Otherwise it is a URL.
            dockerfile = build["context"] / dockerfile
        command = ["docker", "build", "--force-rm", f"--tag={draft}", f"--file={dockerfile}"]
        # An attestation would give the same image a new id at each build.
        environment = {**os.environ, "BUILDX_NO_DEFAULT_ATTESTATIONS": "1"}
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
    if not (details := _inspect(draft)):
        raise CliError(f"Docker does not have the image that it built for {name}: use its default builder")
    image = f"{REPOSITORY}/{name}:{details['Id'].removeprefix('sha256:')[:12]}"
    if _run("docker", "tag", draft, image).returncode:
        return draft
    _run("docker", "image", "rm", draft)
    return image


def get_build_arguments(build: Document) -> dict[str, str]:
    return {name: value for name, value in build.get("args", {}).items() if value is not None}


def add_image_volumes(service: Document, paths: Sequence[str]) -> None:
    """Adds an anonymous volume for each `VOLUME` of the image. The service's own mounts replace them."""
    service["volumes"] = [
        *({"type": "volume", "target": path} for path in paths),
        *service.get("volumes", ()),
    ]
