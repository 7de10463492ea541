"""The guide's chapters and headings, and the lessons to begin with."""

import functools
import tomllib
from pathlib import Path

import msgspec


class Chapter(msgspec.Struct, frozen=True):
    """A chapter of the guide."""

    name: str
    title: str
    headings: tuple[str, ...]


class Outline(msgspec.Struct, frozen=True):
    """The content of `load_outline.toml`."""

    first_path: tuple[str, ...]
    chapters: tuple[Chapter, ...]


@functools.cache
def load_outline() -> Outline:
    """Reads the course's outline, once."""
    text = Path(__file__).with_suffix(".toml").read_text(encoding="utf-8")
    return msgspec.convert(tomllib.loads(text), Outline)
