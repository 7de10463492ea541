"""The base class of the page's documents."""

import msgspec


class Document(msgspec.Struct, frozen=True, rename="camel", omit_defaults=True):
    """A JSON document of the web UI. Fields that are None, empty or have their default are left out."""
