"""Peak resident memory of a full store's members, which must stay below their memory limit.

For each system and kind of data: fill the store until it answers OOM; kill the leader and replace the data,
so that it needs a snapshot on top of its old data; restart it; restart all members; add a member.
The limit is only announced, not enforced, so an excess shows as a figure.

python benchmarks/memory.py [--limit 256] [--systems raft shards] [--data small large ...]
"""

import argparse
import contextlib
import os
import re
import socket
import sys
import tempfile
from collections.abc import Callable, Iterator
from pathlib import Path

import hiredis
import msgspec
import redis
import urllib3
from sharding_parts.store_cluster import StoreCluster
from side_by_side.cluster import Location
from side_by_side.faultlab_cluster import FaultlabCluster
from side_by_side.processes import BenchmarkError, await_that

from faultlab.contract.member import MEMORY_LIMIT_VARIABLE, PeerAddress
from faultlab.contract.sharding import NodeSettings, StoreSettings

from common.arguments import file_argument

MIB = 2**20
MAX_BATCHES = 5000
Store = FaultlabCluster | StoreCluster
Command = tuple[str | bytes | int, ...]


def _list_members(number: int) -> list[int]:
    return [number * 100 + at // 2 for at in range(200)]


DATA: dict[str, tuple[int, Callable[[int], Command]]] = {
    "small": (2000, lambda number: ("SET", f"key:{number:08}", b"x" * 16)),
    "expiring": (2000, lambda number: ("SET", f"key:{number:08}", b"x" * 16, "EX", 3600)),
    "large": (16, lambda number: ("SET", f"key:{number:08}", bytes(MIB))),
    "sorted": (200, lambda number: ("ZADD", f"key:{number // 100:08}", *_list_members(number))),
    "hashes": (2000, lambda number: ("HSET", f"key:{number:08}", "field", b"x" * 16)),
}
"""The length of a pipeline, and the command with a given number."""


def send(store: Store, index: int, commands: list[Command]) -> list[object]:
    """Sends a pipeline to a member, and returns the replies."""
    reader = hiredis.Reader()
    replies: list[object] = []
    with socket.create_connection(store.client_address(index), 60) as connection:
        connection.sendall(b"".join(map(hiredis.pack_command, commands)))
        while len(replies) < len(commands):
            data = connection.recv(MIB)
            if not data:
                raise BenchmarkError("the member closed the connection")
            reader.feed(data)
            while (reply := reader.gets()) is not False:
                replies.append(reply)
    return replies


def fill(store: Store, index: int, kind: str) -> int:
    """Writes until a whole pipeline gets OOM, and returns the number of pipelines before that one."""
    length, make = DATA[kind]
    for batch in range(MAX_BATCHES):
        replies = send(store, index, [make(batch * length + at) for at in range(length)])
        if all(str(reply).startswith("OOM") for reply in replies):
            return batch
    raise BenchmarkError("the store accepts writes without end")


def replace_data(store: Store, index: int, kind: str, batches: int) -> None:
    """Deletes the keys of each pipeline, and writes them again."""
    length, make = DATA[kind]
    for batch in range(batches):
        commands = [make(batch * length + at) for at in range(length)]
        send(store, index, [("DEL", *{command[1] for command in commands})])
        send(store, index, commands)


def read_info(store: Store, index: int) -> dict[str, int]:
    """Returns the Memory section of a member's INFO."""
    with redis.Redis(*store.client_address(index)) as client:
        return dict(client.info("memory"))


def await_data(store: Store, index: int, like: int) -> None:
    """Waits until a member holds about as much as the member `like`."""

    def has_data() -> bool:
        with contextlib.suppress(redis.ConnectionError):
            return abs(read_info(store, index)["used_memory"] - read_info(store, like)["used_memory"]) < 1000
        return False

    await_that(has_data, f"the data of member {index}", 120, 0.5)


def add_member(store: Store, location: Location) -> None:
    """Adds a fourth member, and waits until it has its data."""
    store.locations.append(location)
    store.processes.append(None)
    members = [PeerAddress(f"m{at}", place.host, *place.ports) for at, place in enumerate(store.locations)]
    store.prepare()
    if isinstance(store, StoreCluster):
        path = "/settings"
        request: object = StoreSettings(tuple(map(NodeSettings, members)))
    else:
        path = "/membership"
        request = {"members": members}

    def is_reached() -> bool:
        leader = store.await_leader(range(3))
        url = f"http://{members[leader].host}:{members[leader].admin_port}{path}"
        response = urllib3.request("POST", url, body=msgspec.json.encode(request), timeout=30)
        code = response.status
        reply = response.json()
        if store.processes[3] is None and code == 202 and reply.get("committed", True):
            for learner in reply.get("configuration", {}).get("learners", ()):
                config = store.directory / "config-3.json"
                config.write_text(config.read_text().replace('"m3",', f'"m3", "id": "{learner["id"]}",'))
            if isinstance(store, StoreCluster) or reply["configuration"]["learners"]:
                store.start(3)
        return code == 200 and store.processes[3] is not None

    await_that(is_reached, "the new member", 240, 0.5)


def read_peak_mib(store: Store) -> int:
    """Returns the highest resident memory that any running member has had since its start."""
    texts = [Path(f"/proc/{process.pid}/status").read_text() for process in store.processes if process]
    return max(int(re.findall(r"VmHWM:\s*(\d+)", text)[0]) for text in texts) // 1024


def measure(store: Store, kind: str) -> Iterator[tuple[str, int]]:
    """Runs all phases, and yields the keys, their counted MiB, and each peak in MiB."""
    spare = store.locations.pop()
    store.processes.pop()
    with store:
        leader = store.await_leader()
        batches = fill(store, leader, kind)
        yield "keys", int(str(send(store, leader, [("DBSIZE",)])[0]))
        yield "counted", read_info(store, leader)["used_memory"] // MIB
        yield "fill", read_peak_mib(store)
        store.kill(leader)
        other = store.await_leader([index for index in range(3) if index != leader])
        replace_data(store, other, kind, batches)
        yield "failover", read_peak_mib(store)
        store.start(leader)
        await_data(store, leader, other)
        yield "catch-up", read_peak_mib(store)
        for index in range(3):
            store.kill(index)
        for index in range(3):
            store.start(index)
        store.await_leader(timeout_s=120)
        yield "restart", read_peak_mib(store)
        add_member(store, spare)
        yield "scale-out", read_peak_mib(store)


def main() -> None:
    """Prints one line for each system and kind of data."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawTextHelpFormatter)
    parser.add_argument("--limit", type=int, default=256, help="the memory limit in MiB")
    parser.add_argument("--systems", nargs="+", choices=("raft", "shards"), default=("raft", "shards"))
    parser.add_argument("--data", nargs="+", choices=DATA, default=list(DATA))
    parser.add_argument("--json", type=file_argument, help="also write the figures to this file")
    arguments = parser.parse_args()
    os.environ[MEMORY_LIMIT_VARIABLE] = str(arguments.limit * MIB)
    results: dict[str, dict[str, int]] = {}
    for system in arguments.systems:
        for kind in arguments.data:
            with tempfile.TemporaryDirectory() as folder:
                store = (FaultlabCluster if system == "raft" else StoreCluster)(Path(folder), 4)
                case = f"{system}, {kind}"
                print(f"{case}:", end="")
                for name, figure in measure(store, kind):
                    results.setdefault(case, {})[name] = figure
                    print(f"  {name} {figure}", end="", flush=True)
                print()
    if arguments.json:
        arguments.json.write_bytes(msgspec.json.encode(results))


if __name__ == "__main__":
    try:
        main()
    except BenchmarkError as error:
        sys.exit(str(error))
