"""What the site's worker calls in Pyodide."""

from faultlab_course import calls

CALLS = calls.HARMLESS_CALLS | {calls.CHECK_CALL: "faultlab_course.exercises.checking:check"}
"""The browser isolates a student's code, so here it runs in the engine's own process."""


def call(name: str, arguments: str) -> str:
    """Makes a call as `calls.answer` does."""
    return calls.answer(name, arguments, CALLS)
