"""Chooses the build that an image name resolves to, and fetches it if necessary.

The order: a build on the PATH that fits the tag, a cached one, conda-forge's, one built with Go, and then the
nearest version among all these. A program that conda-forge has in some version is built only on an
explicit pull. A build older than the data that it would open is never chosen. The nearest version must be a
patch release of the tag's, unless the caller accepts `any_version`, as the lab does for its own images.

A program that consists of jars has only the versions that the table pins, and also needs Java.
"""

import shutil
from collections.abc import Sequence
from dataclasses import dataclass, field
from fnmatch import fnmatchcase
from functools import partial
from pathlib import Path

from faultlab_embedded.images import catalog, go, installed, jars
from faultlab_embedded.images.build import Build, Progress, no_progress
from faultlab_embedded.images.cache import Cache
from faultlab_embedded.images.catalog import Maven, Program
from faultlab_embedded.images.errors import ImageError, UnknownImage
from faultlab_embedded.images.folders.registry import FolderRegistry
from faultlab_embedded.images.resolution import Resolution
from faultlab_embedded.images.settings import ImageSettings
from faultlab_embedded.images.versions import (
    Version,
    find_nearest,
    format_version,
    get_tag,
    matches_prefix,
    normalize,
    parse,
)

_JAVA = "openjdk"
"""The image that runs jars."""


@dataclass
class _Search:
    """The state of one resolution."""

    name: str
    program: Program
    requested: Version
    """The version in the tag, which may be a prefix or empty."""
    min_version: Version
    """The version that wrote the container's data, which no older build may open."""
    series: Version
    """The prefix that a build's version must have."""
    builds: list[Build]
    problems: list[str] = field(default_factory=list)
    offered: set[Version] = field(default_factory=set)
    """The versions that can be fetched, as far as they were looked up."""

    def is_usable(self, version: Version) -> bool:
        """Returns whether this version may run. A program that reports none runs for any tag."""
        return version >= self.min_version and (not version or matches_prefix(version, self.series))

    def choose_best(self) -> Build | None:
        """Returns the best build so far: a fitting one on the PATH, else the nearest version.

        The result is None if no build is usable.
        """
        usable = [build for build in self.builds if self.is_usable(build.version)]
        for build in usable:
            if build.source == "PATH" and self.requested and matches_prefix(build.version, self.requested):
                return build
        version = find_nearest((build.version for build in usable), self.requested)
        return next((build for build in usable if build.version == version), None)

    def is_satisfied(self) -> bool:
        """Returns whether a build fits the tag. Only the channel knows what fits `latest`."""
        best = self.choose_best()
        return best is not None and bool(self.requested) and matches_prefix(best.version, self.requested)

    def is_improved_by(self, offered: Version) -> bool:
        """Returns whether the offered version is usable, and nearer to the tag than the best build so far."""
        if not offered or not self.is_usable(offered):
            return False
        best = self.choose_best()
        return best is None or find_nearest((best.version, offered), self.requested) != best.version

    def can_be_built(self) -> bool:
        """Returns whether Go can compile the program: it has modules, and the tag is an exact version.

        The version must also be at least `min_version`.
        """
        return (
            bool(self.program.go_modules) and len(self.requested) == 3 and self.requested >= self.min_version
        )

    def has_to_be_built(self) -> bool:
        """Returns whether Go is the only source, so that even a first use is worth minutes of building."""
        return self.program.package is None and self.can_be_built() and not self.is_satisfied()


class Resolver:
    """Resolves image names, using the table as it was at construction. All methods raise ImageError."""

    def __init__(self, settings: ImageSettings | None = None) -> None:
        self.settings = settings or ImageSettings.from_environment()
        self.programs = catalog.load(Path(self.settings.table))
        self.cache = Cache(Path(self.settings.cache))
        self.folders = FolderRegistry(self.settings.folders)

    def find_program(self, name: str) -> Program:
        """Returns the table's entry for an image name. Raises UnknownImage."""
        for program in self.programs:
            if any(fnmatchcase(normalize(name), normalize(f"{image}:*")) for image in program.images):
                return program
        patterns: list[str] = []
        for program in self.programs:
            patterns += [f"{image}:*" for image in program.images]
        known = ", ".join([*self.folders.read(), *patterns])
        raise UnknownImage(
            f'"{name}" is not in the image table, and the embedded world has no registry: '
            f"if it is Python code, name its folder with `faultlab images add {name} FOLDER`; "
            "otherwise run it on a kind cluster (`make kind-up`, then `kind load docker-image`), "
            f"add it to {self.settings.table}, or use one of {known}"
        )

    def list_builds(self, program: Program) -> list[Build]:
        """Returns the program's builds on the PATH and in the cache; for a Maven program, only up-to-date
        cached ones.
        """
        if program.maven:
            listings = program.maven.listings
            return [
                build
                for build in self.cache.list_builds(program.name)
                if build.version in listings
                and not jars.is_outdated(build.directory, listings[build.version])
            ]
        return [
            *installed.find_on_path(program, self.settings.search_path),
            *self.cache.list_builds(program.name),
        ]

    def resolve_offline(self, name: str, *, any_version: bool = False) -> Resolution | None:
        """Returns what `resolve` would, or None if that needs the network."""
        search = self._start_search(name, (), any_version)
        if (
            self._needs_channel(search)
            or (search.has_to_be_built() and self._find_go())
            or not search.choose_best()
        ):
            return None
        resolution = self._conclude(search)
        if resolution.program.maven is None:
            return resolution
        java = self._find_installed_java(resolution.program.maven.java)
        return resolution._replace(java=java) if java else None

    def resolve(
        self,
        name: str,
        progress: Progress = no_progress,
        volumes: Sequence[str] = (),
        *,
        any_version: bool = False,
    ) -> Resolution:
        """Resolves an image for a container that will open the directories `volumes`.

        `progress` is called only if the network is used.
        """
        search = self._start_search(name, volumes, any_version)
        if self._needs_channel(search):
            self._fetch(search, progress)
        if search.has_to_be_built() and (compiler := self._find_go()):
            self._build(search, compiler, progress)
        return self._add_java(self._conclude(search), progress)

    def pull(
        self, name: str, progress: Progress = no_progress, *, build: bool = True, any_version: bool = False
    ) -> Resolution:
        """Resolves like `resolve`, but retries an unavailable version, and may spend minutes building it.

        Without `build`, it takes the nearest version instead.
        """
        search = self._start_search(name, (), any_version)
        may_build = build and search.can_be_built()
        compiler = self._find_go() if may_build else None
        if compiler and not search.is_satisfied():
            self._fetch(search, progress, only_fitting=True)
            if not search.is_satisfied():
                self._build(search, compiler, progress)
        if not search.is_satisfied():
            self._fetch(search, progress)
        return self._add_java(self._conclude(search), progress)

    def _find_go(self) -> str | None:
        """Returns the path of the `go` executable on the search path, or None if there is none."""
        return shutil.which("go", path=self.settings.search_path)

    def _start_search(self, name: str, volumes: Sequence[str], any_version: bool) -> _Search:
        """Returns a search with the program's local builds and the version that wrote the volumes' data."""
        program = self.find_program(name)
        requested = parse(get_tag(name))
        series = () if any_version else program.get_series(requested)
        try:
            oldest = installed.read_data_version(program, volumes)
            return _Search(name, program, requested, oldest, series, self.list_builds(program))
        except OSError as error:
            raise ImageError(f"cannot resolve {name}: {error}") from error

    def _needs_channel(self, search: _Search) -> bool:
        """Returns whether to try a download, because the local builds may not be the best for the tag."""
        if maven := search.program.maven:
            pinned = find_nearest(maven.listings, search.requested) or ()
            return not search.is_satisfied() and search.is_improved_by(pinned)
        if search.is_satisfied() or search.program.package is None:
            return False
        offered = self.cache.load_tag(search.program.name, search.requested)
        return offered is None or search.choose_best() is None or search.is_improved_by(offered)

    def _fetch(self, search: _Search, progress: Progress, *, only_fitting: bool = False) -> None:
        """Fetches the program from Maven or conda-forge, and adds the build or the problem to `search`.

        A conda-forge version is installed only if it improves the search and, with `only_fitting`, matches
        the tag.
        """
        name = search.program.name
        package = search.program.package
        if search.program.maven:
            self._fetch_jars(search, search.program.maven, progress)
        if package is None:
            return
        progress(f"looking up {package}", 0, 0)
        try:
            from faultlab_embedded.images.conda import Channel  # Large, and needed only on first use.

            with self.cache.lock_index():
                channel = Channel(self.settings.channel, self.cache.index)
                search.offered = channel.list_versions(package)
                offered = find_nearest(search.offered, search.requested) or ()
                self.cache.store_tag(name, search.requested, offered)
                if search.is_improved_by(offered) and (
                    matches_prefix(offered, search.requested) or not only_fitting
                ):
                    install = partial(channel.install, package, offered, progress)
                    search.builds.append(self.cache.add(name, offered, "conda-forge", install, progress))
        except ImageError as error:
            search.problems.append(str(error))
        except ImportError as error:
            search.problems.append(f"fetching needs the Python package py-rattler ({error})")
        except OSError as error:
            search.problems.append(f"cannot write the image cache ({error}): set FAULTLAB_IMAGE_CACHE")

    def _fetch_jars(self, search: _Search, pins: Maven, progress: Progress) -> None:
        """Installs the nearest pinned version's jars from Maven, and adds the build to the search.

        A failure is added to the search's problems instead of being raised.
        """
        from faultlab_embedded.images import maven  # Needed only on first use.

        name = search.program.name
        version = find_nearest(pins.listings, search.requested) or ()
        if not search.is_usable(version):
            return
        label = f"{name} {format_version(version)}"
        prefix = self.cache.get_prefix(name, version, "maven")

        def install(staging: Path, _final: Path) -> None:
            url = self.settings.maven_mirror or maven.read_configured_url(
                Path.home() / ".m2" / "settings.xml"
            )
            maven.MavenRepository(url).install(label, pinned_jars, progress, staging)

        try:
            pinned_jars = jars.read_jars(pins.listings[version])
            if jars.is_outdated(prefix, pins.listings[version]) and not self.cache.remove(prefix):
                raise ImageError(f"the list of jars has changed, but a running pod still uses {label}")
            search.builds.append(self.cache.add(name, version, "maven", install, progress))
        except ImageError as error:
            search.problems.append(str(error))
        except OSError as error:
            search.problems.append(f"cannot write the image cache ({error}): set FAULTLAB_IMAGE_CACHE")

    def _find_installed_java(self, min_major: int) -> Resolution | None:
        """Returns the first local Java of at least the major version, or None if there is none."""
        program = self.find_program(_JAVA)
        usable = (build for build in self.list_builds(program) if build.version >= (min_major,))
        return next((Resolution(_JAVA, program, build) for build in usable), None)

    def _add_java(self, resolution: Resolution, progress: Progress) -> Resolution:
        """Returns the resolution with a Java runtime if the build consists of jars, and otherwise unchanged.

        Fetches Java if the machine has none that fits, and raises ImageError if that fails.
        """
        if resolution.program.maven is None:
            return resolution
        min_major = resolution.program.maven.java
        if java := self._find_installed_java(min_major):
            return resolution._replace(java=java)
        search = self._start_search(f"{_JAVA}:{min_major}", (), any_version=True)
        self._fetch(search, progress)
        if java := self._find_installed_java(min_major):
            return resolution._replace(java=java)
        raise ImageError(
            f"{resolution.name} needs Java {min_major} or later ({_explain_unavailable(search)}): "
            "install it, such as Debian's default-jre-headless or Fedora's java-latest-openjdk-headless, "
            "and put `java` on the PATH"
        )

    def _build(self, search: _Search, compiler: str, progress: Progress) -> None:
        """Compiles the requested version with Go, and adds the build or the failure to the search."""
        program = search.program
        version = format_version(search.requested)

        def install(staging: Path, _final: Path) -> None:
            progress(f"building {program.name} {version} with Go, which can take minutes", 0, 0)
            go.build(compiler, program.go_modules, f"v{version}", staging)

        try:
            search.builds.append(self.cache.add(program.name, search.requested, "go", install, progress))
        except (ImageError, OSError) as error:
            search.problems.append(str(error))

    def _conclude(self, search: _Search) -> Resolution:
        """Returns the resolution for the best build, explaining any substitution. Raises ImageError."""
        program = search.program
        build = search.choose_best()
        if build is None:
            raise ImageError(
                f"no {program.name} is available for {search.name}: {_explain_unavailable(search)}"
                f"{_describe_other_versions(search)}"
            )
        fits_any_tag = not (build.version or program.go_modules)
        if search.is_satisfied() or fits_any_tag or not (search.requested or search.problems):
            return Resolution(search.name, program, build)
        runs = (
            f"{program.name} {format_version(build.version) or 'of unknown version'}, "
            f"not {format_version(search.requested) or 'necessarily the latest'}"
        )
        return Resolution(
            search.name, program, build, f"{search.name} runs {runs}: {_explain_unavailable(search)}"
        )


def _describe_other_versions(search: _Search) -> str:
    """Returns a sentence with the newest release of each series that is installed or offered, or ""."""
    versions = sorted({*search.offered, *(build.version for build in search.builds)} - {()})
    newest = {search.program.get_series(version): version for version in versions}
    listed = ", ".join(map(format_version, newest.values()))
    return listed and f". These versions exist: {listed}. Name one of them, or use kind (`make kind-up`)"


def _explain_unavailable(search: _Search) -> str:
    """Explains why the tag's version is unavailable, and how to get it."""
    program = search.program
    reasons = list(dict.fromkeys(search.problems))
    if not (search.builds or program.package or program.go_modules or program.maven):
        missing = f"{program.command[0]} is not an executable in `installedIn` or on the PATH"
        probe = " ".join(program.version_command or (program.command[0], "--version"))
        return f"{missing}, or its versionCommand `{probe}` failed" if program.reports_version else missing
    if search.min_version:
        reasons.insert(
            0,
            (
                f"{program.name} {format_version(search.min_version)} wrote its data, "
                "so no older version may open it"
            ),
        )
    if not search.problems and search.requested >= search.min_version[: len(search.requested)]:
        where = "neither on the PATH nor on conda-forge" if program.package else "not on the PATH"
        if program.maven:
            where = f"not pinned: the image table lists the jars of {', '.join(program.maven.jars)}"
        reasons.append(f"that version is {where}")
        if search.can_be_built():
            reasons.append(
                f"with Go 1.21 or later installed (https://go.dev/dl), `faultlab images pull {search.name}` "
                "builds it"
            )
        elif program.go_modules and program.package is None:
            reasons.append("Go can build it only if the tag has a complete version, such as 1.2.3")
    return "; ".join(reasons)
