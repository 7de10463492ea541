"""Reads a project with Compose itself, and refuses the services that would reach into the host."""

import json
import os
import re
import shutil
import subprocess
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Final

from rich.console import Console

from faultlab.masking.masker import mask_text
from faultlab_cli.errors import CliError
from faultlab_cli.files.manifest_files import Document
from faultlab_cli.world.images import open_resolver, show_progress_bar
from faultlab_search.compose.obstacles import Obstacles
from faultlab_search.compose.sources import Sources

MAX_SERVICES: Final = 100
CONFIG_TIMEOUT_S: Final = 60
_LIMIT_MEMORY: Final = ("sh", "-c", 'ulimit -d 1048576 2>/dev/null; exec "$@"', "sh")
"""Gives a command 1 GiB, in case Compose expands a project further than `Sources` has foreseen."""
TIME_ZONE_FILES: Final = ("/etc/localtime", "/etc/timezone")
_DEFAULT_STEMS: Final = ("compose", "docker-compose")
_HOST_ACCESS_KEYS: Final = ("privileged", "devices", "gpus", "use_api_socket", "provider")
_NAMESPACE_KEYS: Final = ("network_mode", "pid", "ipc", "uts", "userns_mode", "cgroup")


@dataclass(frozen=True)
class ComposeOptions:
    """The options that choose a Compose project, and what its copy may do."""

    file: Path
    overrides: Sequence[Path] = ()
    without: Sequence[str] = ()
    allows_outside: bool = False
    setup: Sequence[str] = ()
    """The values of `--setup`. They may have secrets."""

    @property
    def arguments(self) -> list[str]:
        """The options as arguments of `faultlab run`."""
        words = ["--compose", str(self.file)]
        words += [f"--override={file}" for file in self.overrides]
        words += [f"--without={name}" for name in self.without]
        for step in self.setup:
            service, colon, command = step.partition(":")
            words += ["--setup", service + colon + mask_text(command, "script")]
        return [*words, "--allow-outside"] if self.allows_outside else words


@dataclass(frozen=True)
class Project:
    """A Compose project, with its variables resolved."""

    model: Document
    """The output of `docker compose config`. It contains secrets."""
    root: Path
    """The folder outside of which nothing is mounted or built."""
    text: str
    """The Compose files as written. A value that is not in this text came from a variable or an env file."""
    env_files: Mapping[str, Sequence[str]] = field(default_factory=dict)
    """The paths of each service's env files and label files, which the model does not name."""
    variable_files: Collection[Path] = ()
    """All files from which variables or labels were read, also for the whole project."""
    builds: dict[str, Document] = field(default_factory=dict)
    """Each service's `build`, also if the service does not run, because others may be based on it."""

    @property
    def services(self) -> dict[str, Document]:
        """The services by name."""
        return dict(self.model["services"])


def read_project(options: ComposeOptions, console: Console) -> Project:
    """Returns the project without the services that are left out. Raises CliError, also for host access."""
    project = load_project(options, console)
    find_host_access(project).check()
    return project


def load_project(options: ComposeOptions, console: Console) -> Project:
    """Like `read_project`, but leaves `find_host_access` to the caller, who must not copy any file before."""
    file = options.file
    if not os.path.lexists(file):
        others = [
            str(path) for path in sorted(file.parent.glob("*compose*.y*ml")) if ".override." not in path.name
        ]
        hint = f". Did you mean {' or '.join(others[:5])}?" if others else ""
        raise CliError(f"{file}: No such file{hint}")
    files = [file, *options.overrides]
    root = _find_root(file)
    sources = Sources(root)
    if not options.overrides:
        files += map(sources.confine, _find_default_override(file))
    sources.read(files)
    text = "\n".join(sources.texts.values())
    command = [*_find_compose(console), f"--project-name={sources.name}"]
    command += [*(f"--file={path}" for path in files), "config"]
    process = _run_compose([*command, "--format", "json"], file)
    # Compose's own warnings may quote a part of a secret, so only names from the Compose files are shown.
    for name in dict.fromkeys(re.findall(r"\$\{?(\w+)", text)):
        if re.search(rf'"{name}\\?" variable', process.stderr):
            console.print(f"Warning: the variable {name} is not set, so it is empty.", highlight=False)
    # Compose doubles each dollar sign, so that its output is a Compose file again.
    model = json.loads(process.stdout.replace("$$", "$"))
    if not model.get("services"):
        profiles = sorted(_run_compose([*command, "--profiles"], file).stdout.split())
        if profiles:
            problem = f"every service has a profile ({', '.join(profiles)})"
            raise CliError(f"{problem}: choose one by a variable, as in COMPOSE_PROFILES={profiles[0]}")
    for source in (*model.get("secrets", {}).values(), *model.get("configs", {}).values()):
        if variable := source.get("environment"):
            listing = _run_compose([*command, "--environment"], file).stdout
            match = re.search(rf"^{re.escape(variable)}=(.*?)\n(?=[\w.]+=(?!=)|\Z)", listing, re.M | re.S)
            source["content"] = os.environ.get(variable, match[1] if match else "")
    project = Project(model, root, text.replace("$$", "$"), sources.env_files, sources.variable_files)
    select_services(project, options.without)
    return project


def select_services(project: Project, without: Sequence[str]) -> None:
    """Removes the services `without`. Raises CliError for an unknown one, or if too few or many remain."""
    services = project.model.setdefault("services", {})
    if unknown := sorted(set(without) - services.keys()):
        raise CliError(f"--without {unknown[0][:100]}: expected a service ({', '.join(services)})")
    builds = {service.get("image"): service["build"] for service in services.values() if "build" in service}
    project.builds.update(
        {name: service["build"] for name, service in services.items() if "build" in service}
    )
    for name, service in project.services.items():
        if service.get("image") in builds:  # Another service builds this image.
            service.setdefault("build", builds[service.get("image")])
        if name in without or count_replicas(service) == 0:
            del services[name]
    if not 0 < len(services) <= MAX_SERVICES:
        raise CliError(f"expected 1 to {MAX_SERVICES} services in the active profiles, found {len(services)}")


def find_host_access(project: Project) -> Obstacles:
    """Returns what the services need from the host."""
    obstacles = Obstacles(project.services)
    for name in project.services:
        if needs := list(_list_host_access(project, name)):
            obstacles.host_access[name] = needs
    return obstacles


def count_replicas(service: Document) -> int:
    """Returns how many containers Compose would start for the service."""
    return int(service.get("scale", service.get("deploy", {}).get("replicas", 1)))


def _list_host_access(project: Project, name: str) -> Iterator[str]:
    """Yields a phrase for each thing that the service needs from the host."""
    service = project.services[name]
    yield from (key for key in _HOST_ACCESS_KEYS if service.get(key))
    yield from (f"{key}: host" for key in _NAMESPACE_KEYS if service.get(key) == "host")
    if service.get("deploy", {}).get("resources", {}).get("reservations", {}).get("devices"):
        yield "devices"
    paths = [mount["source"] for mount in service.get("volumes", ()) if mount["type"] in ("bind", "npipe")]
    builds = [service.get("build", {})]
    for build in builds:
        contexts = [build.get("context", ""), *build.get("additional_contexts", {}).values()]
        paths += filter(os.path.isabs, contexts)
        if os.path.isabs(build.get("context", "")):
            paths.append(os.path.join(build["context"], build.get("dockerfile", "")))
        for other, base in project.builds.items():
            if f"service:{other}" in contexts and base not in builds:
                builds.append(base)
    paths += project.env_files.get(name, ())
    for kind in ("secrets", "configs"):
        paths += [project.model[kind][entry["source"]].get("file") for entry in service.get(kind, ())]
    for path in filter(None, paths):
        if path.endswith("docker.sock"):
            yield "the Docker socket"
        elif path not in TIME_ZONE_FILES and not Path(os.path.realpath(path)).is_relative_to(project.root):
            yield f"a path outside the project ({path})"


def _find_default_override(file: Path) -> list[Path]:
    """Returns the file that `docker compose` merges into one of a default name, if there is one."""
    if file.stem not in _DEFAULT_STEMS:
        return []
    for stem in sorted(_DEFAULT_STEMS, key=lambda stem: stem != file.stem):
        if stem != file.stem and any(file.parent.glob(f"{stem}.y*ml")):
            break  # That file's override is not this one's.
        if overrides := sorted(file.parent.glob(f"{stem}.override.y*ml")):
            return overrides[-1:]
    return []


def _find_root(file: Path) -> Path:
    """Returns the current folder if it is a repository that contains the file, and else the file's folder."""
    folder = file.parent.resolve()
    current = Path.cwd()
    is_repository = (current / ".git").exists() and current != Path.home()
    return current if is_repository and folder.is_relative_to(current) else folder


def _find_compose(console: Console) -> list[str]:
    """Returns the command that runs Compose: Docker's plugin, or else a program that is fetched once."""
    plugin = ["docker", "compose"]
    if shutil.which("docker") and subprocess.run([*plugin, "version"], capture_output=True).returncode == 0:
        return plugin
    name = "docker-compose"
    try:
        with open_resolver() as resolver, show_progress_bar(name, console) as progress:
            from faultlab_embedded.images.catalog import Program

            resolver.programs = [Program(images=(name,), command=(name,), name=name, package=name)]
            return [str(resolver.resolve(f"{name}:5", progress).find_executable())]
    except CliError as error:
        raise CliError(f"install `docker compose`, which could not be fetched: {error}") from error


def _run_compose(command: Sequence[str], file: Path) -> subprocess.CompletedProcess[str]:
    """Runs the command, and returns its outputs. Raises CliError with Compose's own message."""
    try:
        process = subprocess.run(
            [*_LIMIT_MEMORY, *command],
            capture_output=True,
            encoding="utf-8",
            errors="replace",
            timeout=CONFIG_TIMEOUT_S,
        )
    except (OSError, subprocess.TimeoutExpired) as error:
        raise CliError(f"Compose could not read {file}: {error}") from error
    if process.returncode:
        message = "\n".join(line for line in process.stderr.splitlines() if "level=warning" not in line)
        # Compose quotes a malformed line of an env file, which may be a secret. A crash ends with its stacks.
        last_words = "quoted value|in variable name|nvalid template|out of memory|allocate memory"
        message = re.sub(f"({last_words}).*", r"\1", message, flags=re.S)
        raise CliError(f"Compose could not read {file}: {message[:2000]}")
    return process
