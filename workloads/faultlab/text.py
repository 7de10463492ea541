"""Plurals and lists, for the sentences of the operator, the course and the command line."""

from collections.abc import Iterable, Sequence


def pluralize(count: int, singular: str, plural: str = "") -> str:
    """Returns the form of a noun that fits the count. The plural defaults to the singular with an s."""
    if count == 1:
        return singular
    return plural or f"{singular}s"


def format_count(count: int, singular: str, plural: str = "") -> str:
    """Formats a count with its noun: `1 write`, `1,200 writes`."""
    return f"{count:,} {pluralize(count, singular, plural)}"


def join_names(names: Iterable[object], *, limit: int | None = None) -> str:
    """Joins names as English does: `a, b and c`. No names give an empty string.

    Names beyond `limit` are only counted: `a, b and 3 more`.
    """
    texts = [str(name) for name in names]
    if limit is not None and len(texts) > limit:
        texts[limit:] = [f"{len(texts) - limit:,} more"]
    if len(texts) < 2:
        return "".join(texts)
    return f"{', '.join(texts[:-1])} and {texts[-1]}"


def join_clauses(clauses: Sequence[str], limit: int, separator: str = "; ") -> str:
    """Joins the first `limit` clauses, and counts the rest: `a; b; and 3 more`."""
    rest = f"{separator}and {len(clauses) - limit} more" if len(clauses) > limit else ""
    return separator.join(clauses[:limit]) + rest


def format_error(error: BaseException) -> str:
    """Returns the error's message, or the name of its class if it has none, as a timeout does."""
    return str(error) or type(error).__name__
