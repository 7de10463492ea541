"""Describes the guard to its host."""

from faultlab.runtime.hosted.protocol import Answer
from faultlab.runtime.hosted.system import Command, HostedSystem
from faultlab.runtime.resp.handler import CommandSpec, Kind
from faultlab.systems.locks.critical_section.protocol import Guard, NoState

GUARD = ("guard",)

SYSTEM = HostedSystem(
    name="guard",
    roles={"guard": Guard},
    first=NoState(),
    messages=Answer,
    commands={
        "ENTER": Command(
            CommandSpec(
                "enter",
                5,
                Kind.WRITE,
                "LOCK TENURE TOKEN UNTIL_MS: begins a tenure whose lease ends then; TOKEN may be empty.",
            ),
            GUARD,
        ),
        "WRITE": Command(
            CommandSpec(
                "write", 4, Kind.WRITE, "LOCK TENURE VALUE: 1 or 0 for the open and for the fenced register."
            ),
            GUARD,
        ),
        "EXTEND": Command(
            CommandSpec("extend", 4, Kind.WRITE, "LOCK TENURE UNTIL_MS: extends the lease."), GUARD
        ),
        "WAITED": Command(
            CommandSpec("waited", 4, Kind.WRITE, "LOCK TENURE MS: how long the client waited for it."), GUARD
        ),
        "CLOCK": Command(
            CommandSpec("clock", 1, Kind.READ, "The guard's clock in ms, by which leases end."), GUARD
        ),
        "LEAVE": Command(CommandSpec("leave", 3, Kind.WRITE, "LOCK TENURE: ends the tenure."), GUARD),
        "CONTENTS": Command(
            CommandSpec("contents", 2, Kind.READ, "LOCK: both registers and their ledgers, as JSON."), GUARD
        ),
        "COUNTS": Command(CommandSpec("counts", 1, Kind.READ, "What was seen of each lock, as JSON."), GUARD),
    },
    needs="guard",
    own_rules=(),
)
