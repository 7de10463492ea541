"""Everything that runs inside a pod, and the checkers that judge it."""

import logging

# The version of package, chart and image. After changing it, run `make generate`.
__version__ = "0.7.0"

# A library logs nothing by default: programs that want its log set up handlers of their own.
logging.getLogger("faultlab").addHandler(logging.NullHandler())
