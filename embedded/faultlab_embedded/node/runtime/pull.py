"""Gets a container's image, and reports it with the kubelet's Events."""

import time
from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace

from faultlab_embedded.images.client import ImageClient
from faultlab_embedded.images.errors import ImageError, UnknownImage
from faultlab_embedded.images.image import Image
from faultlab_embedded.images.requirements import (
    INSTALLED,
    NOT_INSTALLED,
    PackageRequest,
    parse_package_request,
)
from faultlab_embedded.node.images import ImageTable, make_environment_image

RecordEvent = Callable[[str, str], None]
"""Records an Event by its reason and message."""


class ImagePuller:
    """Looks in the world's fixed images first, then asks the image service, if the world has one."""

    def __init__(self, fixed: ImageTable, client: ImageClient | None) -> None:
        self._fixed = fixed
        self._client = client

    async def pull(
        self,
        name: str,
        volumes: Sequence[str],
        event: RecordEvent,
        env: Mapping[str, str],
        *,
        any_version: bool,
    ) -> Image:
        """Returns the image for a container that will write to `volumes`. Raises ImageError.

        The image includes the Python packages that `env` requests. See `Resolver` for `any_version`.
        """
        began = time.monotonic()
        pulled = False

        def on_pulling() -> None:
            nonlocal pulled
            pulled = True
            event("Pulling", f'Pulling image "{name}"')

        image = await self._find(name, volumes, on_pulling, any_version)
        if self._client is not None and (package_request := parse_package_request(image.installer, env)):
            image = await _add_packages(self._client, image, package_request, on_pulling)
        message = f'Container image "{name}" already present on machine'
        if pulled:
            message = f'Successfully pulled image "{name}" in {time.monotonic() - began:.3f}s'
        event("Pulled", f"{message} ({image.description})")
        return image

    async def _find(
        self, name: str, volumes: Sequence[str], on_pulling: Callable[[], None], any_version: bool
    ) -> Image:
        """Returns the image from the fixed table, or else from the image service.

        A fetched image without contents of its own also gets the lab's tools on its PATH. Raises
        UnknownImage.
        """
        try:
            return self._fixed.find(name)
        except UnknownImage:
            if self._client is None:
                raise
        try:
            image = await self._client.resolve(name, volumes, on_pulling, any_version=any_version)
        except UnknownImage as error:
            raise UnknownImage(
                ", ".join([str(error), *(fixed.pattern for fixed in self._fixed.images)])
            ) from None
        if image.contents:
            return image  # A script that its requirements lack must not be found among the lab's.
        tools = make_environment_image(name)  # Like the machine's programs, these are in every container.
        return replace(
            image, path=image.path + tools.path, keep_visible=image.keep_visible + tools.keep_visible
        )


async def _add_packages(
    client: ImageClient, image: Image, package_request: PackageRequest, on_pulling: Callable[[], None]
) -> Image:
    """Installs the requested packages and returns the image with them, or with the error in its `env`.

    The container starts even without the packages: its index may be inside the world, where only the
    container can reach it.
    """
    try:
        folder = await client.install(package_request, on_pulling)
    except ImageError as error:
        return replace(image, env={**image.env, NOT_INSTALLED: str(error)})
    return replace(
        image,
        env={**image.env, INSTALLED: folder},
        keep_visible=(*image.keep_visible, folder),
        more_cache_entries=(*image.more_cache_entries, folder),
    )
