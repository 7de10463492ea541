"""Builds the adapter of the store that a script names.

The `settings` of the leaderless and the multi-leader store are those of their protocols. Each function
imports its own system, because imports take seconds in a browser.
"""

from collections.abc import Iterable

import msgspec

from faultlab.contract.member import ReadMode
from faultlab.sim.hardware.network import NetworkOptions
from faultlab.sim.hosted.options import Options
from faultlab.sim.loop import MS
from faultlab.sim.trace import Trace

from ..adapters.adapter import Adapter
from ..experiment import ExperimentError, decode
from ..mechanisms.values import format_caption, format_values
from .script import Experiment, SetClock

_NETWORK = NetworkOptions(delay_ns=MS // 2, asymmetry=1.0)
"""The network of one data centre. A script adds longer distances with `Delay`."""


class _RaftSettings(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """The `settings` of the store `raft`."""

    reads: ReadMode = "linearizable"
    prefix: str = "node-"


def build_store(experiment: Experiment, seed: int, trace: Trace) -> Adapter:
    """Builds a simulation of the Raft, sharded, leaderless or multi-leader store that the experiment names,
    and returns its adapter, with no member started. Raises ExperimentError for invalid settings.
    """
    if experiment.store == "raft":
        return _build_raft(experiment, seed, trace)
    if experiment.store == "shards":
        return _build_shards(experiment, seed, trace)
    build = _build_leaderless if experiment.store == "leaderless" else _build_multileader
    try:
        return build(experiment, seed, trace)
    except ValueError as error:
        raise ExperimentError(f"simulated.settings: {error}") from error


def _build_raft(experiment: Experiment, seed: int, trace: Trace) -> Adapter:
    """Returns the adapter of a Raft cluster whose captions show the values of the watched keys."""
    from faultlab.systems.raft.node.raft_node import RaftNode
    from faultlab.systems.raft.simulation.options import Options as RaftOptions

    from ..adapters.raft import RaftAdapter

    def format_watched(node: RaftNode) -> str:
        values = {key: format_values([node.store.value(key.encode())]) for key in experiment.watch}
        return format_caption(values)

    settings = decode(experiment.settings, _RaftSettings, "simulated.settings")
    options = RaftOptions(
        members=experiment.members,
        prefix=settings.prefix,
        spares=0,
        election_ns=500 * MS,
        reads=settings.reads,
        network=_NETWORK,
    )
    return RaftAdapter(options, seed, trace, format_caption=format_watched)


def _build_shards(experiment: Experiment, seed: int, trace: Trace) -> Adapter:
    """Returns the adapter of a sharded store with the experiment's settings and number of nodes."""
    from ..adapters.shards import Settings, ShardsAdapter

    settings = decode(experiment.settings, Settings, "simulated.settings")
    return ShardsAdapter(settings, experiment.members, _NETWORK, seed, trace)


def _build_leaderless(experiment: Experiment, seed: int, trace: Trace) -> Adapter:
    """Returns the adapter of a leaderless store, which shows the clocks if the script sets one."""
    from faultlab.sim.hosted.run import Simulated
    from faultlab.systems.leaderless.system import SYSTEM

    from ..adapters.leaderless import LeaderlessAdapter, RepairObserver

    simulated = Simulated(SYSTEM, RepairObserver, marks={}, roles={})
    options = _build_hosted_options(experiment, SYSTEM.roles)
    sets_clocks = any(isinstance(action, SetClock) for action in experiment.script)
    return LeaderlessAdapter(simulated, options, seed, trace, keys=experiment.watch, shows_clocks=sets_clocks)


def _build_multileader(experiment: Experiment, seed: int, trace: Trace) -> Adapter:
    """Returns the adapter of a multi-leader store whose observer checks no invariant."""
    from faultlab.sim.hosted.observer import Observer
    from faultlab.sim.hosted.run import Simulated
    from faultlab.systems.multileader.system import SYSTEM

    from ..adapters.multileader import MultiLeaderAdapter

    simulated = Simulated(SYSTEM, Observer, marks={}, roles={})
    options = _build_hosted_options(experiment, SYSTEM.roles)
    return MultiLeaderAdapter(simulated, options, seed, trace, keys=experiment.watch)


def _build_hosted_options(experiment: Experiment, roles: Iterable[str]) -> Options:
    """Returns simulation options in which each role has the experiment's number of members."""
    counts = dict.fromkeys(roles, experiment.members)
    # Disks take no time, so the step that shows a message also shows what it has changed.
    return Options(roles=counts, network=_NETWORK, disk_ns=1, settings=experiment.settings)
