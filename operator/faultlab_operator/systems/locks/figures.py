"""The figures that both a lock's checks and its report section use, one per lock: `twoHolders.redis`."""

from faultlab.contract.summary import Figure


def make_two_holders_figure(lock: str, count: int) -> Figure:
    """Returns the figure of how often the lock had two holders at once, which counts as harm."""
    return Figure(f"twoHolders.{lock}", f"Times with two holders ({lock})", count, harm=True)


def make_accepted_figure(lock: str, count: int) -> Figure:
    """Returns the figure of the late writes that the guard accepted, which counts as harm."""
    return Figure(f"lateWritesAccepted.{lock}", f"Late writes accepted ({lock})", count, harm=True)


def make_refused_figure(lock: str, count: int) -> Figure:
    """Returns the figure of the late writes that the guard refused."""
    return Figure(f"lateWritesRefused.{lock}", f"Late writes refused ({lock})", count)
