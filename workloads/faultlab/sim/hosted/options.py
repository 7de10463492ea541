"""The options and the fault plan of one run, both drawn from the seed.

Times are chosen relative to a tick, the unit in which protocols measure timeouts.
"""

from collections.abc import Mapping, Sequence
from random import Random
from typing import Any

import msgspec

from faultlab.sim.hardware.network import NetworkOptions

from ..action import Action
from ..loop import MS
from ..topologies import draw_cut

TICK_NS = 10 * MS
CRASH_AT = "crash at "


class ClientOptions(msgspec.Struct, frozen=True, kw_only=True):
    """The number of clients and their workload."""

    count: int = 4
    operations: int = 120
    """The total number of operations across all clients."""
    pause_ns: int = 20 * MS
    """The mean time between a reply and the next request."""
    timeout_ns: int = 250 * MS


class Options(msgspec.Struct, frozen=True, kw_only=True):
    """The parameters of a run, apart from its faults."""

    roles: dict[str, int]
    """How many members each role has."""
    network: NetworkOptions = NetworkOptions()
    disk_ns: int = 300_000
    drift: float = 0.02
    clients: ClientOptions = ClientOptions()
    chaos_ns: int = 3_000 * MS
    """The duration of the phase in which faults start."""
    recovery_ns: int = 3_000 * MS
    """The time after the chaos phase within which clients must get a reply."""
    faults: dict[str, float] = {}
    """The mean number of faults of each kind. `crash at NAME` is a crash at the protocol's failpoint NAME."""
    quiet_ns: int = 1_000 * MS
    """How long no member must write before the run counts as calm."""
    settings: dict[str, Any] = {}
    """The system's settings, as plain values."""
    member_rules: dict[str, str] = {}
    """The rules that single members break, by member."""
    moment_roles: dict[str, list[str]] = {}
    """The roles that reach each failpoint, if only some do. A crash at the failpoint targets those."""

    @property
    def group(self) -> Mapping[str, tuple[str, ...]]:
        """The members' names by role."""
        group: dict[str, tuple[str, ...]] = {}
        for role, count in self.roles.items():
            group[role] = tuple(f"{role}-{number}" for number in range(count))
        return group

    @property
    def names(self) -> tuple[str, ...]:
        """The names of all members."""
        names: list[str] = []
        for role_members in self.group.values():
            names += role_members
        return tuple(names)


_MEAN_FAULT_COUNTS = {
    "crash": 4,
    "power": 6,
    "powerAll": 1.5,
    "pause": 4,
    "cut": 6,
    "clog": 3,
    "loss": 1,
    "slow": 2,
}
"""The mean number of faults of each kind in a run of medium intensity."""


def draw_options(rng: Random, roles: Mapping[str, Sequence[int]]) -> Options:
    """Draws a seed's options from its stream `options`. `roles` has the possible member counts by role."""
    intensity = rng.choice((0.3, 1.0, 2.0))
    return Options(
        roles={role: rng.choice(counts) for role, counts in roles.items()},
        network=NetworkOptions(
            delay_ns=rng.choice((MS // 5, 2 * MS, 10 * MS)),
            loss=rng.choice((0.0, 0.02, 0.1)),
            duplicate=rng.choice((0.0, 0.1)),
            reorder=rng.choice((0.0, 0.1, 0.3)),
        ),
        disk_ns=rng.choice((MS // 5, 2 * MS, 20 * MS)),
        clients=ClientOptions(count=rng.randint(2, 6), pause_ns=rng.choice((2, 20, 100)) * MS),
        faults={kind: mean * intensity for kind, mean in _MEAN_FAULT_COUNTS.items() if rng.random() < 0.7},
    )


def draw_plan(rng: Random, options: Options) -> tuple[Action, ...]:
    """Draws a seed's faults from its stream `plan`, sorted by time."""
    drafts: list[Action] = []
    for kind, mean in options.faults.items():
        elapsed = rng.expovariate(1)
        while elapsed < mean:  # The count is Poisson distributed.
            drafts.append(_draw_action(rng, kind, options))
            elapsed += rng.expovariate(1)
    drafts.sort(key=lambda action: action.at_ns)
    return tuple(msgspec.structs.replace(action, id=index) for index, action in enumerate(drafts))


def _draw_action(rng: Random, kind: str, options: Options) -> Action:
    """Returns a fault action of the given kind, with a random target, time, duration and strength."""
    names = options.names
    changes: dict[str, Any] = {}
    if kind == "cut":
        detail, cut = draw_cut(rng, rng.sample(names, len(names)))
        changes = {"target": "", "cut": cut, "detail": detail}
    elif kind == "loss":
        changes = {"target": "", "amount": rng.choice((0.1, 0.3, 0.6))}
    elif kind == "powerAll":
        changes = {"target": ""}
    elif kind == "slow":
        changes = {"amount": rng.choice((3.0, 10.0, 30.0))}
    elif kind == "power":
        changes = {"detail": rng.choice(("", "writing"))}
    elif kind == "jump":
        changes = {"amount": rng.choice((-1, 1)) * rng.choice((50.0, 2000.0, 3_600_000.0)), "lasts_ns": 0}
    elif kind.startswith(CRASH_AT):
        changes = {"kind": "crash", "detail": kind.removeprefix(CRASH_AT)}
        roles = options.moment_roles.get(changes["detail"], ())
        reaching: list[str] = []
        for role in roles:
            reaching += options.group[role]
        if reaching:
            changes["target"] = rng.choice(reaching)
    action = Action(
        id=0,
        # Faults are skewed towards the start, when much is decided, above all who has to remember what.
        at_ns=int(options.chaos_ns * rng.random() ** (6 if kind == "powerAll" else rng.choice((1, 5)))),
        kind=kind,
        target=rng.choice(names),
        pick=rng.randrange(len(names)),
        lasts_ns=int(TICK_NS * rng.choice((1, 5, 20, 60)) * rng.uniform(0.7, 1.4)),
    )
    return msgspec.structs.replace(action, **changes)
