import sys

from tests.support import ROOT

# The benchmarks are programs, which import their neighbours by name.
sys.path.append(str(ROOT / "benchmarks"))
