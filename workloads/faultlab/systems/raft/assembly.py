"""Builds a member's storage, state machine and core from the contents of its data directory."""

import random
from collections.abc import Callable
from pathlib import Path
from typing import NamedTuple

from faultlab.contract.member import RaftConfig
from faultlab.runtime.clock import Clock
from faultlab.runtime.files import FileSystem
from faultlab.systems.raft.core.config import CoreConfig
from faultlab.systems.raft.core.raft import Raft
from faultlab.systems.raft.kv.store import KeyValueStore

from .identity import Identity, make_initial_configuration
from .rules import parse_rule
from .settings import make_core_config, make_storage_settings
from .storage.log_writer import StorageSettings
from .storage.store import Recovered, Storage, open_storage, random_uuid


class MemberComponents(NamedTuple):
    """The components of a `RaftNode`, and the state recovered from disk."""

    core: Raft
    store: KeyValueStore
    storage: Storage
    recovered: Recovered


def assemble(
    config: RaftConfig,
    identity: Identity,
    files: FileSystem,
    rng: random.Random,
    clock: Clock,
    *,
    core_settings: CoreConfig | None = None,
    log_settings: StorageSettings | None = None,
    make_core: type[Raft] = Raft,
    make_uuid: Callable[[], str] = random_uuid,
) -> MemberComponents:
    """Opens the data directory, and builds the member's components from the recovered state.

    The store starts from the latest snapshot, and the core returns the committed entries after it again. The
    keyword-only arguments let the simulator set other sizes and an instrumented core. Raises StorageError, or
    BadState if the directory's contents contradict each other.
    """
    rule = parse_rule(config.break_rule)
    storage, recovered = open_storage(
        files,
        Path(config.data_dir),
        config.cluster,
        identity.id,
        make_initial_configuration(config, identity),
        rule,
        make_storage_settings(config) if log_settings is None else log_settings,
        make_uuid,
    )
    store = KeyValueStore(rule, own_clock_ms=clock.wall_ms)
    if recovered.snapshot.index:
        store.restore(storage.read_snapshot(recovered.snapshot))
    core = make_core(
        make_core_config(config, identity.id) if core_settings is None else core_settings,
        recovered.hard_state,
        recovered.snapshot,
        recovered.entries,
        rng,
        clock.monotonic_ns,
    )
    return MemberComponents(core, store, storage, recovered)
