"""The arithmetic of a group whose members may lie, which members, clients and reports share."""

from collections.abc import Collection


def max_faulty(members: int) -> int:
    """Returns f, the most liars that a group of this size tolerates: n >= 3f + 1."""
    return (members - 1) // 3


def safe_quorum(members: int) -> int:
    """Returns ceil((n + f + 1) / 2): any two such quorums share f + 1 members, and so an honest one."""
    return (members + max_faulty(members) + 2) // 2


def is_convincing(answer: object, answers: Collection[object], members: int) -> bool:
    """Whether a client may believe `answer`, given one answer from each member that has replied so far.

    A value needs f + 1 members, so that one is honest. "Nothing is decided" (None) needs a quorum, because
    honest members may lag behind.
    """
    needed = safe_quorum(members) if answer is None else max_faulty(members) + 1
    return sum(other == answer for other in answers) >= needed
