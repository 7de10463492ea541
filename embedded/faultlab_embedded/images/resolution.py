"""The result of resolving an image name, and the `Image` that containers get from it."""

import shutil
from fnmatch import fnmatchcase
from pathlib import Path
from typing import NamedTuple

from faultlab_embedded.images.build import Build
from faultlab_embedded.images.catalog import Program
from faultlab_embedded.images.errors import ImageError
from faultlab_embedded.images.image import Image
from faultlab_embedded.images.jars import LIBS
from faultlab_embedded.images.versions import format_version, get_tag

_ORIGINS = {"conda-forge": "conda-forge", "go": "its Go module", "maven": "Maven Central"}


def list_installation(executables: Path) -> list[str]:
    """Returns a directory of executables, and the standard directories beside it that its programs load from.

    The rest of the parent may be private, as in `~/.local` or a project's folder.
    """
    parts = ("lib", "lib64", "libexec", "share")
    return [str(executables), *(str(executables.parent / part) for part in parts)]


class Resolution(NamedTuple):
    """The build that runs for the image `name`."""

    name: str
    program: Program
    build: Build
    substitution: str = ""
    """Explains why the version differs from the tag's; empty if it does not."""
    java: Resolution | None = None
    """The Java runtime, if the build consists of jars."""

    @property
    def description(self) -> str:
        """The program, version and origin, such as `redis 7.2.11 from conda-forge`."""
        origin = _ORIGINS.get(self.build.source, self.build.directory)
        version = format_version(self.build.version) or "of unknown version"
        summary = f"{self.program.name} {version} from {origin}"
        return f"{summary}, on {self.java.description}" if self.java else summary

    @property
    def builds(self) -> list[Build]:
        """The builds that the image's containers need: the program's, and Java's if it needs Java."""
        return [self.build, self.java.build] if self.java else [self.build]

    @property
    def directories(self) -> list[str]:
        """The directories of the program's executables; for a Java program, those of its runtime."""
        if self.java:
            return self.java.directories
        subdirectories = {"conda-forge": self.program.path, "go": ("bin",)}.get(self.build.source, ("",))
        return [str(self.build.directory / subdirectory) for subdirectory in subdirectories]

    def find_executable(self, name: str = "") -> str:
        """Returns the path of the server, or of the tool `name`. Raises ImageError."""
        name = name or self.program.command[0]
        found = shutil.which(name, path=":".join(self.directories))
        if found is None:
            raise ImageError(f"{self.description} has no executable {name}")
        return found

    def to_image(self) -> Image:
        """Returns the `Image` that runs the build with the program's defaults and the tag's variants."""
        program = self.program
        build = self.build
        env = {"IMAGE_BIN": self.directories[0], **program.env}
        files = dict(program.files)
        for variant in program.variants:
            if any(fnmatchcase(get_tag(self.name), pattern) for pattern in variant.tags):
                env |= variant.env
                files |= variant.files
        version = format_version(build.version)
        major = format_version(build.version[:1])
        scripts = (program.scripts,) if program.scripts else ()
        mounts = dict(program.mounts)
        if program.maven:
            mounts[program.maven.directory] = str(build.directory / LIBS)
        visible = [
            *scripts,
            *([str(build.directory)] if build.cached else list_installation(build.directory)),
        ]
        if self.java:  # Its libraries lie beside the directory of its executables.
            java = self.java.build
            visible.append(str(java.directory if java.cached else java.directory.parent))
        return Image(
            pattern=self.name,
            path=(*scripts, *self.directories),
            keep_visible=tuple(visible),
            command=program.command,
            env={
                key: text.replace("{version}", version).replace("{major}", major) for key, text in env.items()
            },
            entrypoint=program.entrypoint,
            working_dir=program.working_dir,
            user=program.user,
            uid=program.uid,
            stop_signal=program.stop_signal,
            volumes=program.volumes,
            files=files,
            description=self.description,
            substitution=self.substitution,
            cache_entry=str(build.directory) if build.cached else "",
            more_cache_entries=tuple(
                str(dependency.directory) for dependency in self.builds[1:] if dependency.cached
            ),
            mounts=mounts,
        )
