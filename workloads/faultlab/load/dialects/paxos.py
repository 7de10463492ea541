"""A PaxosGroup: RESP in META mode as the lab's own store, with PROPOSE and CHOSEN, and without sessions."""

from typing import Final

from faultlab.load.dialects import faultlab
from faultlab.load.dialects.contract import Driver

DRIVER: Final = Driver(("read", "propose"), faultlab.DRIVER.connect)
