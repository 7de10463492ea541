"""The source ports and the rate of the connections that a load opens only to see whether it can."""

from typing import Final

PROBE_PORTS: Final = range(61000, 62000)
"""The probe's source ports.

They lie above Linux's ephemeral ports, so that a pod's traffic measurement can tell them from work.
"""
PROBES_PER_S: Final = 5
