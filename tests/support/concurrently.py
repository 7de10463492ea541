"""Lets the cases of a test that mostly waits do their waiting at the same time."""

from collections.abc import Callable, Collection
from concurrent.futures import ThreadPoolExecutor


def concurrently[Case](check: Callable[[Case], object], cases: Collection[Case]) -> None:
    """Calls `check` with each case, in a thread each. Raises the first case's failure, and names the case."""
    with ThreadPoolExecutor(len(cases)) as threads:
        running = [(case, threads.submit(check, case)) for case in cases]
    for case, result in running:
        if (error := result.exception()) is not None:
            error.add_note(f"in the case {case!r}")
            raise error
