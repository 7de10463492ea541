"""The operator: runs the lab's systems, loads, faults and scenarios as custom resources."""

import faultlab  # noqa: F401 - Makes the import paths of earlier releases work; see `faultlab.aliases`.
