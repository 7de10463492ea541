"""The fixtures of the operator's pages apply here too."""

from tests.unit.operator.http.conftest import chromium, chromium_port, lab, page  # noqa: F401
