"""Where images come from and where they are stored."""

import os
from dataclasses import dataclass
from pathlib import Path

CONDA_FORGE = "https://conda.anaconda.org/conda-forge"


@dataclass(frozen=True, slots=True)
class ImageSettings:
    """The locations of the image cache, the image table and the mirrors.

    All paths are absolute, because the world runs in another working directory.
    """

    cache: str
    table: str
    """The file with the user's own entries. It need not exist."""
    channel: str = CONDA_FORGE
    search_path: str = ""
    """The directories to search for installed programs, in the format of PATH."""
    maven_mirror: str = ""
    """Empty if Maven's own settings decide."""

    @property
    def folders(self) -> str:
        """The file that `faultlab images add` writes, next to the table."""
        return f"{os.path.splitext(self.table)[0]}.folders.json"

    @classmethod
    def from_environment(cls) -> ImageSettings:
        """Returns the settings from the FAULTLAB_* variables, with defaults in the XDG directories."""
        mirror = os.environ.get("FAULTLAB_CONDA_MIRROR") or CONDA_FORGE
        maven_mirror = os.environ.get("FAULTLAB_MAVEN_MIRROR", "")
        return cls(
            cache=_resolve_path("FAULTLAB_IMAGE_CACHE", "XDG_CACHE_HOME", "~/.cache", "images"),
            table=_resolve_path("FAULTLAB_IMAGE_TABLE", "XDG_CONFIG_HOME", "~/.config", "images.yaml"),
            channel=_to_url(mirror),
            search_path=os.pathsep.join(map(os.path.abspath, os.get_exec_path())),
            maven_mirror=maven_mirror and _to_url(maven_mirror),
        )


def _to_url(url_or_directory: str) -> str:
    """Returns a URL unchanged, and a directory as an absolute `file://` URL."""
    return url_or_directory if "://" in url_or_directory else Path(url_or_directory).absolute().as_uri()


def _resolve_path(variable: str, base_variable: str, default_base: str, name: str) -> str:
    """Returns the absolute path in the environment variable, or by default <base>/faultlab/<name>."""
    base = os.environ.get(base_variable) or os.path.expanduser(default_base)
    return os.path.abspath(os.environ.get(variable) or os.path.join(base, "faultlab", name))
