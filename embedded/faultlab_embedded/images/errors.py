"""Errors of resolving and pulling images."""

USE_KIND = "Run it on kind: `make kind-up`, then `docker build` and `kind load docker-image`"


class ImageError(Exception):
    """An image cannot be provided; the message gives the cause."""


class UnknownImage(ImageError):
    """No entry of the table matches; the message lists the known patterns."""


class NotPython(ImageError):
    """A folder's program is not Python code. `base` is the base image of its Dockerfile's last stage."""

    def __init__(self, message: str, base: str) -> None:
        super().__init__(message)
        self.base = base
