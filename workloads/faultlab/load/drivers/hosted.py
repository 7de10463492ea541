"""Any hosted protocol: RESP in META mode, without sessions, so no write is sent twice.

Every workload is allowed. A member rejects the commands that its protocol does not implement.
"""

from typing import Final

from faultlab.contract.load import Mix
from faultlab.load.drivers import faultlab
from faultlab.load.drivers.contract import Driver

DRIVER: Final = Driver(Mix.__struct_fields__, faultlab.DRIVER.connect)
