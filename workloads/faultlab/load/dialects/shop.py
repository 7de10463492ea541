"""An OrderProcessing: a hosted protocol whose only clients are customers."""

from typing import Final

from faultlab.load.dialects import faultlab
from faultlab.load.dialects.contract import Driver

DRIVER: Final = Driver(("read", "order", "cancel"), faultlab.DRIVER.connect)
