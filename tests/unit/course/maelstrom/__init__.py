import sys

from tests.support import ROOT

# The nodes under test are programs, which import their neighbours by name.
sys.path.append(str(ROOT / "tests" / "nodes"))
