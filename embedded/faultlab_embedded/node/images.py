"""The images of a world: fixed ones that map to local directories, and those that are pulled."""

import json
import os
import sys
from collections.abc import Mapping, Sequence
from dataclasses import asdict, dataclass, replace
from fnmatch import fnmatchcase
from pathlib import Path
from typing import Any
from urllib.parse import unquote, urlsplit

from faultlab_embedded.images.errors import UnknownImage
from faultlab_embedded.images.image import Image
from faultlab_embedded.images.settings import ImageSettings
from faultlab_embedded.images.versions import normalize


@dataclass(frozen=True, slots=True)
class ImageTable:
    """Maps image names to images.

    The first match in `images` wins; others are pulled if `settings` is set.
    """

    images: tuple[Image, ...]
    settings: ImageSettings | None = None

    def find(self, name: str) -> Image:
        """Returns the fixed image for a name in a pod's spec. Raises UnknownImage."""
        full = normalize(name)
        for image in self.images:
            if fnmatchcase(full, image.pattern):
                return image
        known = ", ".join(image.pattern for image in self.images) or "none"
        raise UnknownImage(
            f'failed to resolve image "{name}": the embedded world has no registry, only local programs;'
            f" the images it knows: {known}"
        )

    def to_json(self) -> list[dict[str, Any]]:
        """Serializes the fixed images for another process."""
        return [asdict(image) for image in self.images]

    @classmethod
    def from_json(cls, entries: Sequence[Mapping[str, Any]]) -> ImageTable:
        """Restores a table serialized by `to_json`."""
        return cls(tuple(map(Image.from_json, entries)))


def default_table(
    project: str, installer: Sequence[str] = (), keep_visible: Sequence[Path] = ()
) -> ImageTable:
    """Maps the pattern `project` to this Python environment; other images are pulled on first use.

    `keep_visible` are further directories that its containers must see, even in the user's home or /tmp.
    """
    image = replace(make_environment_image(project), installer=tuple(installer), probed_eagerly=True)
    image = replace(image, keep_visible=(*image.keep_visible, *map(str, keep_visible)))
    return ImageTable((image,), ImageSettings.from_environment())


def make_environment_image(pattern: str) -> Image:
    """Returns an image for `pattern` that runs the programs of this Python environment."""
    return Image(pattern, (os.path.join(sys.prefix, "bin"),), _list_environment_paths())


def _list_environment_paths() -> tuple[str, ...]:
    """Returns the interpreter and the directories that the programs of this Python environment need.

    The running script's directory is on `sys.path` too, but is not part of the environment.
    """
    script = os.path.dirname(os.path.abspath(sys.argv[0]))
    needed = {sys.prefix, sys.base_prefix, sys.executable, os.path.dirname(os.path.realpath(sys.executable))}
    for path in map(os.path.abspath, sys.path):
        if os.path.isdir(path) and path != script:
            needed.update((path, *_list_editable_projects(Path(path))))
    return tuple(sorted(needed))


def _list_editable_projects(site: Path) -> list[str]:
    """Returns the folders of the editable installs (PEP 610) in `site`, which need not be on `sys.path`."""
    origins = [json.loads(file.read_bytes()) for file in site.glob("*.dist-info/direct_url.json")]
    return [
        unquote(urlsplit(origin["url"]).path)
        for origin in origins
        if origin.get("dir_info", {}).get("editable")
    ]
