"""The images that scenarios need in the embedded world, and pulling them with a progress bar."""

import sys
from collections.abc import Iterator, Mapping
from contextlib import contextmanager, suppress
from typing import TYPE_CHECKING, Any

from pydantic import ValidationError
from rich.console import Console
from rich.text import Text

from faultlab.masking.manifests import find_user_code
from faultlab.masking.masker import Masker, can_be_secret, is_secret_name
from faultlab_cli.bundled.chapters import PUBLISHED_FINDINGS, find_chapter
from faultlab_cli.bundled.library import SCENARIOS
from faultlab_cli.errors import CliError
from faultlab_cli.files.manifest_files import read_documents
from faultlab_embedded.images.build import Progress
from faultlab_embedded.images.errors import ImageError, UnknownImage
from faultlab_embedded.images.versions import get_tag
from faultlab_kube.labels import REPLACEABLE_TAG
from faultlab_operator.systems import SYSTEMS
from faultlab_operator.systems.locks.members import IMAGES as LOCK_IMAGES

if TYPE_CHECKING:
    from faultlab_embedded.images.folders.builder import BuiltImage
    from faultlab_embedded.images.folders.registry import Folder
    from faultlab_embedded.images.resolver import Resolver

MIB = 1 << 20


def list_scenario_images(scenario: Mapping[str, Any]) -> list[str]:
    """Returns the sorted images of a scenario's systems and changes, except the lab's own `faultlab/` images.

    Invalid manifests are left for the API server to reject.
    """
    names: list[object] = []
    for manifest in (scenario.get("spec") or {}).get("systems") or ():
        with suppress(ValidationError, LookupError, TypeError, AttributeError):
            if system := SYSTEMS.get(manifest["kind"]):
                names += system.topology.images(manifest)
            else:
                pod = manifest["spec"]["template"]["spec"]
                containers = (*(pod.get("initContainers") or ()), *pod["containers"])
                names += [container["image"] for container in containers]
    for change in (scenario.get("spec") or {}).get("changes") or ():
        with suppress(LookupError, TypeError, AttributeError):
            pod = change["spec"]["template"]["spec"]
            containers = (*(pod.get("initContainers") or ()), *(pod.get("containers") or ()))
            names += [container["image"] for container in containers]
    return sorted({name for name in names if isinstance(name, str) and not name.startswith("faultlab/")})


def list_library_images(*, with_findings: bool = False) -> list[str]:
    """Returns the images of the scenarios that come with the lab.

    The images of the published findings are large and each serves one system. Unless `with_findings` is set
    they are left out, even if another scenario uses them too, and so are fetched on first use.
    """
    names: set[str] = set()
    findings_images: set[str] = set()
    for file in SCENARIOS.folder.glob("*.yaml"):
        file_images: set[str] = set()
        for scenario in read_documents(file):
            if scenario:
                file_images.update(list_scenario_images(scenario))
        names |= file_images
        if find_chapter(file.stem) == PUBLISHED_FINDINGS:
            findings_images |= file_images
    return sorted(names if with_findings else names - findings_images)


@contextmanager
def open_resolver() -> Iterator[Resolver]:
    """Yields an image resolver, and turns its errors into CliError.

    Raises CliError at once on systems other than Linux.
    """
    if sys.platform != "linux":
        raise CliError("only the embedded world uses these images, and it needs Linux")
    from faultlab_embedded.images.resolver import Resolver  # Cannot be imported on Windows.

    try:
        yield Resolver()
    except ImageError as error:
        raise CliError(str(error)) from error


def prefetch(scenario: Mapping[str, Any], console: Console) -> None:
    """Fetches or builds a scenario's images, and installs the requirements of its code, before it starts.

    Downloads then do not count against the scenario's timeout. Does nothing on systems other than Linux.
    """
    if sys.platform != "linux":
        return  # Starting the world explains the alternatives.
    for name in list_scenario_images(scenario):
        # A running world may have another table, so the pod reports an unknown image.
        with open_resolver() as resolver, suppress(UnknownImage):
            if folder := resolver.folders.find(name):
                build_folder(resolver, name, folder, console)
                continue
            with show_progress_bar(name, console) as progress:
                image = resolver.resolve(name, progress, any_version=_is_replaceable(name, scenario))
            warn_of_substitution(image.substitution, console)
    for code_spec in find_user_code(scenario):
        if code_spec.get("requirements"):
            _install_requirements(code_spec, console)


def _is_replaceable(image: str, scenario: Mapping[str, Any]) -> bool:
    """Returns whether the scenario's pods may run another version than the image's tag."""
    for manifest in scenario["spec"].get("systems") or ():
        match manifest:
            case {"kind": "LockComparison"} if image in LOCK_IMAGES.values():
                return True
            case {"metadata": {"labels": dict(labels)}} if labels.get(REPLACEABLE_TAG) == get_tag(image):
                return True
    return False


def _install_requirements(code_spec: Mapping[str, Any], console: Console) -> None:
    """Installs the requirements of a load or a lock into the cache from which its node takes them.

    Failures are ignored here: the node tries again, and the pod reports them.
    """
    from faultlab.contract.locustfile.variables import REQUIREMENTS_VARIABLE, encode_requirements_request
    from faultlab_cli.world.lab_manifests import INSTALLER
    from faultlab_embedded.images.requirements import install, parse_package_request
    from faultlab_operator.resources.user_code import Locustfile

    with suppress(ValidationError), open_resolver() as resolver:
        code = Locustfile.model_validate(code_spec)
        if code.secrets or code.image:
            return  # A Secret may name the index, and only the node can read it.
        request = encode_requirements_request(code.requirements or (), code.index_url, code.env or {})
        if requirements := parse_package_request(INSTALLER, {REQUIREMENTS_VARIABLE: request}):
            with suppress(ImageError), show_progress_bar("requirements", console) as progress:
                install(resolver.cache, requirements, progress)


def build_folder(resolver: Resolver, name: str, folder: Folder, console: Console) -> BuiltImage:
    """Builds a folder's image by installing its packages, and warns of each skipped Dockerfile step.

    Secrets among the build arguments are masked. Raises CliError if the build fails.
    """
    from faultlab_embedded.images.folders.builder import build

    masker = build_masker(folder.build_args)
    try:
        with show_progress_bar(name, console) as progress:
            built = build(
                resolver.settings, name, folder, lambda step, *sizes: progress(masker.mask(step), *sizes)
            )
    except ImageError as error:
        raise CliError(masker.mask(str(error), "prose")) from error
    warn_of_substitution(built.python.substitution, console)
    for skipped in built.stage.skipped:
        warn_of_substitution(f"{name} was built without {masker.mask(str(skipped))}", console)
    return built


def build_masker(variables: Mapping[str, str]) -> Masker:
    """Returns a masker that also finds the values of the secret variables, wherever they were put."""
    return Masker(value for name, value in variables.items() if is_secret_name(name) and can_be_secret(value))


def warn_of_substitution(substitution: str, console: Console) -> None:
    """Prints the message about a substituted image as a warning, unless the message is empty."""
    if substitution:
        console.print(Text(f"Warning: {substitution}", style="yellow"), soft_wrap=True)


@contextmanager
def show_progress_bar(name: str, console: Console) -> Iterator[Progress]:
    """Yields a progress callback that draws a bar on a terminal, and prints each step once elsewhere."""
    from rich import progress as bars

    bar = bars.Progress(
        bars.TextColumn("{task.description}", markup=False),
        bars.BarColumn(),
        bars.TextColumn("{task.fields[size]}"),
        bars.TimeElapsedColumn(),
        console=console,
        transient=True,
    )
    task = bar.add_task("", total=None, visible=False, size="")
    printed: set[str] = set()

    def draw(step: str, done: int, total: int) -> None:
        size = f"{done / MIB:.0f} of {total / MIB:.0f} MiB" if total else ""
        bar.update(task, description=step, completed=done, total=total or None, size=size, visible=True)

    def log(step: str, _done: int, total: int) -> None:
        if step not in printed:
            printed.add(step)
            console.print(f"{name}: {step}" + (f" ({total / MIB:.0f} MiB)" if total else ""), soft_wrap=True)

    if console.is_terminal:
        with bar:
            yield draw
    else:
        yield log
