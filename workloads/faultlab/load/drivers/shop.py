"""An OrderProcessing: a hosted protocol whose only clients are customers."""

from typing import Final

from faultlab.load.drivers import faultlab
from faultlab.load.drivers.contract import Driver

DRIVER: Final = Driver(("read", "order", "cancel"), faultlab.DRIVER.connect)
