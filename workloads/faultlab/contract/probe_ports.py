"""The source ports and the rate of the connections that a load opens only to see whether it can."""

from typing import Final

PROBE_PORTS: Final = range(61000, 62000)
"""They lie above Linux's ephemeral ports, so the measurement of a pod's traffic can tell them from work."""
PROBES_PER_S: Final = 5
