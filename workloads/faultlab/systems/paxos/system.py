"""Describes Paxos to its hosts: roles, messages and client commands."""

from faultlab.runtime.hosted.system import Command, HostedSystem
from faultlab.runtime.resp.handler import CommandSpec, Kind

from .protocol import (
    Accept,
    Accepted,
    Acceptor,
    Ask,
    DurableState,
    Learner,
    Prepare,
    Promise,
    Proposer,
    Refused,
)
from .rules import BrokenRule

SYSTEM = HostedSystem(
    name="paxos",
    roles={"proposer": Proposer, "acceptor": Acceptor, "learner": Learner},
    first=DurableState(),
    messages=Prepare | Promise | Accept | Accepted | Refused | Ask,
    commands={
        "PROPOSE": Command(
            CommandSpec("propose", 2, Kind.WRITE, "Propose a value; the reply is the one that is chosen."),
            ("proposer",),
        ),
        "CHOSEN": Command(
            CommandSpec("chosen", 1, Kind.READ, "The chosen value or null; a learner says what it knows."),
            ("proposer", "learner"),
        ),
    },
    needs="acceptor",
    own_rules=tuple(rule.value for rule in BrokenRule),
    moments=("prepared", "accepted"),
)
