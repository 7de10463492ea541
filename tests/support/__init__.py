"""Helpers that tests of several parts share. A helper of one part lies beside that part's tests."""

from pathlib import Path

ROOT = Path(__file__).parents[2]
"""The checkout."""
