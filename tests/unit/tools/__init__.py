import sys

from tests.support import ROOT

# The site's scripts are programs, which import their neighbours by name.
sys.path.append(str(ROOT / "tools" / "site"))
