"""Formats numbers and names for the mitigator's messages."""

from ..placement.shard_map import ShardId

MAX_KEY_CHARS = 40


def format_share(share: float) -> str:
    """Formats a share of a whole as "half" or as a percentage."""
    return "half" if 0.45 <= share <= 0.55 else f"{min(share, 1.0):.0%}"


def format_heat(multiple: float) -> str:
    """Formats a node's heat, such as "2.4 times the mean"."""
    return f"{multiple:.1f} times the mean"


def format_key(name: bytes) -> str:
    """Formats a key or token as printable text, shortened to `MAX_KEY_CHARS`."""
    text = name.decode(errors="backslashreplace")
    text = text if text.isprintable() else ascii(text)[1:-1]
    return text if len(text) <= MAX_KEY_CHARS else f"{text[:MAX_KEY_CHARS]}..."


def format_shard(number: ShardId) -> str:
    """Returns a shard's name in messages, such as "shard 3"."""
    return f"shard {number}"
