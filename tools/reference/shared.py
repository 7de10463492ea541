"""The rule against repeats: what reads the same in several places is described in the first of them.

The other places link to it. They keep their anchors directly before that link, which `faultlab docs` follows.
"""

from collections.abc import Iterable


def list_shared(entries: Iterable[tuple[str, str]]) -> str:
    """Lists links by their owner. Each entry is the owner's name, and a link to its field or option."""
    by_owner: dict[str, list[str]] = {}
    for owner, link in entries:
        by_owner.setdefault(owner, []).append(link)
    return "\n".join(f"- As in `{owner}`: {', '.join(links)}" for owner, links in by_owner.items())
