"""Exercises: a student writes a few lines of a real protocol, and a simulation looks for a disaster.

An exercise is a file in `texts/`, which names the protocol's functions that the student writes and the small
harnesses in which they run. `checking.check` judges an answer. It is not imported here, so that listing the
exercises loads no protocol.
"""

from .exercise import Exercise, list_exercises

__all__ = ["Exercise", "list_exercises"]
