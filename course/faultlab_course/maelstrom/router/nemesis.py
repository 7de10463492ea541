"""Plans a run's faults and injects them.

The times are the same for every seed. Faults and quiet periods alternate, and the last fault ends with the
load, so no later operation can repair by accident what it broke.
"""

from collections.abc import Callable, Sequence
from random import Random
from typing import Final, NamedTuple

from faultlab.sim.topologies import Cut, build_cut
from faultlab.text import pluralize
from faultlab_course.maelstrom.formatting import SECOND, format_list
from faultlab_course.maelstrom.options import Options
from faultlab_course.maelstrom.router.host import Host
from faultlab_course.maelstrom.router.network import Injection, Network

NODE_FAULTS: Final = ("pause", "kill")
"""The kinds of fault that act on nodes. The other kinds act on links."""
_SHAPES: Final = ("isolate", "minority", "ring", "bridge")
_ON_ALL_LINKS: Final = {
    "loss": "messages between nodes are lost",
    "duplicate": "messages between nodes are duplicated",
    "reorder": "messages between nodes are reordered",
}


class Fault(NamedTuple):
    """A planned fault. Times count from the start of the load."""

    kind: str
    start_ns: int
    end_ns: int
    nth_last: int
    """0 for the last of its kind. Decides its shape and its target."""


def plan_faults(options: Options) -> list[Fault]:
    """Returns the faults of a run in order of time.

    All requested kinds are active together in every second interval, the last of which ends with the time
    limit. A single node gets no faults of links.
    """
    length_ns = int(min(options.nemesis_interval, options.time_limit / 2) * SECOND)
    ends = range(int(options.time_limit * SECOND), length_ns - 1, -2 * length_ns)
    kinds = [kind for kind in dict.fromkeys(options.nemesis) if kind in NODE_FAULTS or len(options.nodes) > 1]
    faults: list[Fault] = []
    for nth_last, end_ns in enumerate(ends):
        faults += [Fault(kind, end_ns - length_ns, end_ns, nth_last) for kind in kinds]
    return sorted(faults, key=lambda fault: fault.start_ns)


class Nemesis:
    """Injects and heals the planned faults."""

    def __init__(self, host: Host, network: Network, seed: int, restart: Callable[[str], None]) -> None:
        self.injections: list[Injection] = []
        self._host = host
        self._network = network
        self._seed = seed
        self._restart = restart

    def schedule(self, faults: Sequence[Fault]) -> None:
        """Sets a timer to inject each fault. The faults' times count from now."""
        for fault in faults:
            self._host.loop.after(fault.start_ns, self._inject, fault, self._host.loop.now + fault.end_ns)

    def heal_all(self) -> None:
        for injection in list(self._network.faults):
            self._heal(injection)

    def _inject(self, fault: Fault, end_ns: int) -> None:
        """Chooses the nodes or links that a fault affects, starts it, and schedules its heal for `end_ns`.
        Every second fault aims at the node that talks most.

        A fault on a node is skipped if all nodes already have one.
        """
        loop = self._host.loop
        rng = Random(f"{self._seed}/{fault.kind}/{fault.nth_last}")
        sent = self._network.sent_to_peers
        order = rng.sample(list(sent), len(sent))
        if fault.nth_last % 2 == 0:
            # The node that talks most is the leader or the hub, if there is one.
            order.insert(0, order.pop(order.index(max(order, key=sent.__getitem__))))
        # Two faults on one node would hide each other: a dead node does not notice that it is cut off.
        aimed_at = {active.target for active in self._network.faults}
        order.sort(key=aimed_at.__contains__)
        injection = Injection(fault.kind, loop.now, end_ns)
        if fault.kind in NODE_FAULTS:
            taken = {active.node for active in self._network.faults}
            injection.node = injection.target = next((node for node in order if node not in taken), None)
            if injection.node is None:
                return
            self._stop(injection, injection.node)
        elif fault.kind in _ON_ALL_LINKS:
            injection.description = _ON_ALL_LINKS[fault.kind]
        else:
            injection.cut, injection.description = _choose_cut(fault, order, rng)
            injection.target = order[0]
        self.injections.append(injection)
        self._network.faults.append(injection)
        loop.at(end_ns, self._heal, injection)

    def _stop(self, injection: Injection, node: str) -> None:
        """Kills the node, or pauses it and holds back its messages, according to the injection's kind."""
        if injection.kind == "kill":
            injection.description = f"{node} is killed, and started again"
            self._host.kill(node)
        else:
            injection.description = f"{node} is paused"
            self._network.hold_back(node)
            self._host.pause(node)

    def _heal(self, injection: Injection) -> None:
        """Ends an injection that is still active, and restarts or resumes its node if it has one."""
        if injection not in self._network.faults:
            return
        self._network.faults.remove(injection)
        injection.end_ns = self._host.loop.now
        if injection.node and injection.kind == "kill":
            self._restart(injection.node)
        elif injection.node:
            self._host.resume(injection.node)
            self._network.release(injection.node)


def _choose_cut(fault: Fault, order: list[str], rng: Random) -> tuple[Cut, str]:
    """Returns a cut that is aimed at the first node of `order`, and its description."""
    first = order[0]
    if fault.kind == "one-way":
        if fault.nth_last % 2:
            return build_cut(rng, "isolate", order, "in"), f"{first} hears no other node"
        return build_cut(rng, "isolate", order, "out"), f"no other node hears {first}"
    shape = _SHAPES[fault.nth_last % len(_SHAPES)] if len(order) > 3 else "isolate"
    cut = build_cut(rng, shape, order, "both")
    if shape == "ring":
        return cut, "each node reaches a different majority"
    if shape == "bridge":
        return cut, f"only {next(node for node in order if node not in cut)} reaches both halves"
    side = sorted(node for node in order if node not in cut[first])
    return cut, f"{format_list(side)} {pluralize(len(side), 'is', 'are')} cut off from the other nodes"
