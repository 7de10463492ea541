"""Copies the package's version into the chart and the agent, neither of which can import it."""

import re
from pathlib import Path

from faultlab import __version__

ROOT = Path(__file__).parents[1]
CHART = ROOT / "charts/faultlab/Chart.yaml"
AGENT = ROOT / "chaos/faultlab_chaos/contract/version.py"

if __name__ == "__main__":
    CHART.write_text(re.sub(r"(?m)^(version|appVersion): .*$", rf"\1: {__version__}", CHART.read_text()))
    AGENT.write_text(re.sub(r"(?m)^(VERSION: Final) = .*$", rf'\1 = "{__version__}"', AGENT.read_text()))
