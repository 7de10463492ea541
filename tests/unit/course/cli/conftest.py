"""The fixtures of the command line's tests apply here too."""

from tests.unit.cli.conftest import cluster, no_pauses  # noqa: F401
