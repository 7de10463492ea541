"""The workload `g-counter`."""

from faultlab_course.maelstrom.workloads.pn_counter import Counter


class GrowOnlyCounter(Counter):
    """A counter to which clients add 0 to 4. Only the final reads are judged."""

    deltas = range(5)
    read_share = 2 / 3
