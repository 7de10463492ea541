"""A PaxosGroup: RESP in META mode as the lab's own store, with PROPOSE and CHOSEN, and without sessions."""

from typing import Final

from faultlab.load.drivers import faultlab
from faultlab.load.drivers.contract import Driver

DRIVER: Final = Driver(("read", "propose"), faultlab.DRIVER.connect)
