"""OrderProcessing: a shop of four services with two-phase commit, sagas, or no transactions."""

from typing import Final

from faultlab_operator.systems.contract import Checks, Display, LoadProfile
from faultlab_operator.systems.group import group_system
from faultlab_operator.systems.shop.checks import CHECKS
from faultlab_operator.systems.shop.drawing import DRAWING
from faultlab_operator.systems.shop.glossary import GLOSSARY
from faultlab_operator.systems.shop.plan import ROLES, build_plan
from faultlab_operator.systems.shop.report_section import build_report_section
from faultlab_operator.systems.shop.resource import OrderProcessing

_GROUP: Final = group_system(OrderProcessing, build_plan, endpoints="orders")
SYSTEM: Final = _GROUP._replace(
    topology=_GROUP.topology._replace(roles=ROLES),
    clients=_GROUP.clients._replace(
        speaks=lambda _: "shop",
        shared_by_loads=lambda _: "its stock and its accounts",
        # An order is a dozen messages and transactions, so a few of them say as much as hundreds of writes.
        load_profile=lambda _: LoadProfile(
            min_operations_per_fault=10, late_ms=500, quiet_ms=1000, outage_ms=1500
        ),
    ),
    checks=Checks(CHECKS),
    display=Display(account=build_report_section, glossary=GLOSSARY, drawing=DRAWING),
)
