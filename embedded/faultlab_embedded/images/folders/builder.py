"""Turns a folder into an `Image`: a snapshot of its files and an environment with its packages, both cached
by their contents. Every call reads the folder anew."""

import hashlib
import json
import os
import sys
from dataclasses import dataclass, replace
from functools import cached_property, partial
from pathlib import Path

from faultlab_embedded.images.build import Progress, no_progress
from faultlab_embedded.images.cache import CODE, PACKAGES, Cache
from faultlab_embedded.images.errors import ImageError
from faultlab_embedded.images.folders import files, indexes, logins, packages, recipe
from faultlab_embedded.images.folders.registry import Folder
from faultlab_embedded.images.folders.stage import Export, Install, Stage
from faultlab_embedded.images.image import STANDARD_PATH, Image
from faultlab_embedded.images.resolution import Resolution, list_installation
from faultlab_embedded.images.resolver import Resolver
from faultlab_embedded.images.settings import ImageSettings
from faultlab_embedded.images.versions import format_version

_MAX_SKIPPED_SHOWN = 8
_SCRIPTS = str(Path(__file__).parent.parent / "scripts" / "folder")
"""Stand-ins for `uv run`, `poetry run` and `nc -z`."""
_PROJECT_FILES = ("/pyproject.toml", "/setup.py", "/setup.cfg", ".lock", ".txt")
"""The files that may say what a project needs, and which commands it has."""


@dataclass(frozen=True)
class BuiltImage:
    """An image that is built from a folder, and its locations in the cache."""

    name: str
    folder: Folder
    stage: Stage
    python: Resolution
    cache: Path

    @property
    def interpreter(self) -> str:
        """The real path of the Python interpreter.

        A virtual environment's link may be the lab's, and may vanish.
        """
        return os.path.realpath(self.python.find_executable())

    @property
    def code(self) -> Path:
        """The cache directory of the image's files."""
        return self.cache / CODE / _hash_cache_key(files.fingerprint(self.stage.files))

    @cached_property
    def packages(self) -> Path:
        """The cache directory of the image's virtual environment.

        The key includes the indexes, so that packages from one index never substitute for those from another.
        """
        installs = [_build_install_key(install) for install in self.stage.installs]
        sources = indexes.read_machine_options(self.folder.pip_variables) if installs else []
        return (
            self.cache
            / PACKAGES
            / _hash_cache_key([self.interpreter, self.python.build.version, installs, sources])
        )

    @property
    def entries(self) -> list[Path]:
        """All cache directories that the image needs."""
        return [
            self.code,
            self.packages,
            *([self.python.build.directory] if self.python.build.cached else []),
        ]

    def to_image(self) -> Image:
        """Returns the `Image` that runs the cached files and packages with the Dockerfile's settings."""
        stage = self.stage
        environment = str(self.packages)
        user, uid = stage.user_name_and_uid
        env = {
            "LANG": "C.UTF-8",
            "PYTHON_VERSION": format_version(self.python.build.version),
            "HOME": stage.home,
        }
        if any(install.export for install in stage.installs):
            env["IMAGE_HAS_PROJECT"] = "1"  # For the stand-in of uv.
        env |= stage.env
        extra_path = [
            directory
            for directory in env.pop("PATH").split(":")
            if directory not in ("", *STANDARD_PATH.split(":"))
        ]
        omissions = (
            f"{self.name} was built without {_describe_skipped(self.name, stage)}" if stage.skipped else ""
        )
        return Image(
            pattern=self.name,
            path=(_SCRIPTS, f"{environment}/bin", *extra_path),
            keep_visible=(_SCRIPTS, environment, *list_installation(Path(self.interpreter).parent)),
            command=stage.command,
            env=env,
            entrypoint=stage.entrypoint,
            working_dir=stage.working_dir,
            user=user,
            uid=uid,
            stop_signal=stage.stop_signal,
            volumes=tuple(stage.volumes),
            description=f"the folder {self.folder.path} on {self.python.description}",
            substitution="; ".join(filter(None, (self.python.substitution, omissions))),
            contents=str(self.code),
            mounts=dict.fromkeys(stage.environments, environment),
            more_cache_entries=tuple(map(str, self.entries)),
        )


def build(settings: ImageSettings, name: str, folder: Folder, progress: Progress = no_progress) -> BuiltImage:
    """Builds a folder's image, adding what is missing to the cache. Raises ImageError.

    `progress` is called only for steps that take time.
    """
    stage = _read_stage(name, folder)
    resolver = _make_resolver(settings)
    python = resolver.resolve(_get_python_image_name(stage), progress)
    built = BuiltImage(name, folder, stage, python, resolver.cache.root)
    if stage.installs and not built.packages.exists() and not packages.can_install(built.interpreter):
        built = replace(built, python=_resolve_python_with_pip(settings, built, progress))
    installs = [
        pip_install._replace(variables={**folder.pip_variables, **pip_install.variables})
        for pip_install in stage.installs
    ]
    try:
        for pip_install in installs:
            logins.check(pip_install)
        if not built.packages.exists():
            for pip_install in installs:
                _check_extra_indexes(pip_install, folder)
            prepared = [_fetch_export_tool(built, pip_install, progress) for pip_install in installs]
            install = partial(packages.install, built.interpreter, prepared, progress)
            resolver.cache.fill(built.packages, install, progress)
        resolver.cache.fill(built.code, lambda staging, _: files.write(stage.files, staging))
    except (ImageError, OSError, ValueError) as error:
        variables = stage.variables | folder.pip_variables | folder.build_args
        machine_indexes = [address for _, address in indexes.read_machine_options(folder.pip_variables)]
        problem = logins.mask_secrets(str(error), installs, variables, machine_indexes)
        # A package that is built from source may need what apt-get would have installed.
        hint = f" (left out of its Dockerfile: {_describe_skipped(name, stage)})" if stage.skipped else ""
        raise ImageError(f"cannot build {name} from {folder.path}: {problem}{hint}") from None
    return built


def find_built(settings: ImageSettings, name: str, folder: Folder) -> BuiltImage | None:
    """Returns the image if its Python and packages are already installed, and otherwise None.

    Changes nothing. Raises ImageError.
    """
    stage = _read_stage(name, folder)
    for resolver in (_make_resolver(settings), Resolver(replace(settings, search_path=""))):
        if python := resolver.resolve_offline(_get_python_image_name(stage)):
            built = BuiltImage(name, folder, stage, python, resolver.cache.root)
            if built.packages.exists():
                return built
    return None


def _build_install_key(install: Install) -> list[object]:
    """Returns everything that decides the result of an install, except the user's own settings."""
    tree = install.files
    if install.is_editable:
        tree = {path: file for path, file in tree.items() if path.endswith(_PROJECT_FILES)}
    key: list[object] = [
        install.arguments,
        files.fingerprint(tree, install.directory),
        install.variables,
        *install.uninstalls,
    ]
    return [*key, install.export, install.directory] if install.export else key


def _fetch_export_tool(built: BuiltImage, install: Install, progress: Progress) -> Install:
    """Returns the install with the path of its export's program, which gets an environment of its own.

    The program comes from the user's own index. Raises ImageError and OSError.
    """
    if not install.export:
        return install
    tools, (program, *arguments) = install.export
    environment = built.cache / PACKAGES / _hash_cache_key([built.interpreter, tools])
    tool_install = Install(tools, "/", {}, (), built.folder.pip_variables, ())
    fill = partial(packages.install, built.interpreter, [tool_install], progress)
    Cache(built.cache).fill(environment, fill, progress)
    return install._replace(export=Export(tools, (str(environment / "bin" / program), *arguments)))


def _read_stage(name: str, folder: Folder) -> Stage:
    """Returns the last stage of the folder's recipe, with a home directory if the user is not root."""
    stage = recipe.read(name, folder)
    if stage.user_name_and_uid[1]:
        files.put(stage.files, stage.home, None)
    return stage


def _make_resolver(settings: ImageSettings) -> Resolver:
    """Returns a resolver that also finds the lab's own interpreter, which pipx and uv leave off the PATH."""
    interpreter_directory = os.path.dirname(os.path.realpath(sys.executable))
    return Resolver(
        replace(settings, search_path=os.pathsep.join((interpreter_directory, settings.search_path)))
    )


def _get_python_image_name(stage: Stage) -> str:
    """Returns the `python:` image for the stage's version, or by default for the running version."""
    return f"python:{stage.python or format_version(sys.version_info[:2])}"


def _resolve_python_with_pip(settings: ImageSettings, built: BuiltImage, progress: Progress) -> Resolution:
    """Returns conda-forge's Python in place of one that cannot install packages."""
    try:
        return Resolver(replace(settings, search_path="")).resolve(
            _get_python_image_name(built.stage), progress
        )
    except ImageError as error:
        raise ImageError(
            f"cannot build {built.name}: {built.interpreter} has no ensurepip (install python3-venv), "
            f"and {error}"
        ) from error


def _describe_skipped(name: str, stage: Stage) -> str:
    """Lists the skipped parts of the Dockerfile in one line, up to _MAX_SKIPPED_SHOWN of them."""
    shown = stage.skipped[:_MAX_SKIPPED_SHOWN]
    rest = stage.skipped[_MAX_SKIPPED_SHOWN:]
    more = [f"and {len(rest)} more, which `faultlab images pull {name}` lists"] if rest else []
    return "; ".join([*map(str, shown), *more])


def _check_extra_indexes(install: Install, folder: Folder) -> None:
    """Raises ValueError if pip would use an extra index that the command line did not name."""
    own = indexes.read_machine_options(packages.build_pip_variables(install))
    sources = [(option, logins.expand_variables(value, install)) for option, value in install.sources]
    named = [folder.index_url, *folder.extra_index_urls]
    if extra := indexes.find_unnamed_extra([*own, *sources], named):
        raise ValueError(
            f"pip would use the extra index {extra}. If one index is down or refuses the login, pip takes a "
            "stranger's package of the same name from another, so nothing was installed. Name it with "
            "`faultlab images add --index-url URL` if it has all packages, or else with --extra-index-url"
        )


def _hash_cache_key(contents: object) -> str:
    """Returns the first 24 hex digits of the SHA-256 of the contents' JSON."""
    return hashlib.sha256(json.dumps(contents).encode()).hexdigest()[:24]
