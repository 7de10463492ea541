"""Everything that runs inside a pod, and the checkers that judge it."""

import logging

from faultlab.moved import keep_earlier_paths

# The version of package, chart and image. After changing it, run `make generate`.
__version__ = "0.3.0"

# A library logs nothing by default: programs that want its log set up handlers of their own.
logging.getLogger("faultlab").addHandler(logging.NullHandler())

keep_earlier_paths(
    {
        "faultlab.byzantine": "faultlab.systems.byzantine",
        "faultlab.contract.byzantine_quorums": "faultlab.contract.byzantine",
        "faultlab.contract.keeper": "faultlab.contract.postgres",
        "faultlab.contract.lesson": "faultlab.contract.summary",
        "faultlab.contract.observatory": "faultlab.contract.web_ui",
        "faultlab.course.facts.orders": "faultlab.course.facts.shop",
        "faultlab.critical_section": "faultlab.systems.locks.critical_section",
        "faultlab.experiments": "faultlab.course.experiments",
        "faultlab.experiments.exercises": "faultlab.course.exercises",
        "faultlab.keeper": "faultlab.systems.postgres",
        "faultlab.leaderless": "faultlab.systems.leaderless",
        "faultlab.load.dialects": "faultlab.load.drivers",
        "faultlab.lock_clients": "faultlab.systems.locks.clients",
        "faultlab.multileader": "faultlab.systems.multileader",
        "faultlab.paxos": "faultlab.systems.paxos",
        "faultlab.raft": "faultlab.systems.raft",
        "faultlab.sharding": "faultlab.systems.sharding",
        "faultlab.shop": "faultlab.systems.shop",
    }
)
