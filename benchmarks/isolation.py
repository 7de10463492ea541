"""CPU time and memory of `faultlab check` on transactions: `python benchmarks/isolation.py COUNT...`."""

import argparse
import itertools
import os
import random
import sys
import tempfile
from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator
from pathlib import Path
from typing import Any

import msgspec

from faultlab.checker.cli import EXIT_CODES, run
from faultlab.checker.isolation import LEVELS
from faultlab.history import Event, encode_event

from common.arguments import file_argument

CLIENTS = 10
KEYS = 10
WRITES_PER_KEY = 32
KEPT_KEYS = 100 * KEYS
STALE_SHARE = 0.01


def history(count: int, model: str, stale: bool) -> Iterator[Event]:
    """Transactions of one to four steps by ten clients. Each takes effect at some time while it is open.

    They are strictly serializable, unless `stale` lets a few reads miss the latest write.
    """
    rng = random.Random(1)
    clock = itertools.count()
    keys = list(range(KEYS))
    offered = [0] * KEYS
    lists: defaultdict[int, list[int]] = defaultdict(list)

    def draw(slot: int) -> list[Any]:
        if rng.random() < 0.5:
            return ["r", keys[slot], None]
        if offered[slot] == WRITES_PER_KEY:
            lists.pop(keys[slot] - KEPT_KEYS, None)
            keys[slot] = keys[slot] + KEYS
            offered[slot] = 0
        offered[slot] += 1
        return ["append" if model == "list-append" else "w", keys[slot], offered[slot]]

    def apply(f: str, key: int, value: Any, first: bool) -> list[Any]:
        if f != "r":
            lists[key].append(value)
            return [f, key, value]
        seen = lists[key][:-1] if stale and first and rng.random() < STALE_SHARE else lists[key][:]
        return [f, key, seen if model == "list-append" else (seen or [None])[-1]]

    def client(process: int) -> Iterator[Event | None]:
        for _ in range(process, count, CLIENTS):
            asked = [draw(slot) for slot in rng.choices(range(KEYS), k=rng.randint(1, 4))]
            yield Event(process, "invoke", "txn", None, asked, next(clock))
            done = [apply(f, key, value, not location) for location, (f, key, value) in enumerate(asked)]
            yield None
            yield Event(process, "ok", "txn", None, done, next(clock))

    clients = [client(process) for process in range(CLIENTS)]
    while clients:
        try:
            if event := next(chosen := rng.choice(clients)):
                yield event
        except StopIteration:
            clients.remove(chosen)


def _array(events: Iterable[Event]) -> Iterator[bytes]:
    for number, event in enumerate(events):
        yield (b"," if number else b"[") + encode_event(event)
    yield b"]"


def _edn(events: Iterable[Event]) -> Iterator[bytes]:
    for index, event in enumerate(events):
        steps = msgspec.json.encode(event.value).decode()
        for old, new in (('["', "[:"), ('"', ""), (",", " "), ("null", "nil")):
            steps = steps.replace(old, new)
        head = f":index {index}, :time {event.time}, :type :{event.type}, :process {event.process}"
        yield f"{{{head}, :f :txn, :value {steps}}}\n".encode()


FORMATS: dict[str, Callable[[Iterable[Event]], Iterable[bytes]]] = {
    "lines": lambda events: (encode_event(event) + b"\n" for event in events),
    "array": _array,
    "edn": _edn,
}


def measure(path: Path, count: int, model: str, level: str) -> dict[str, Any]:
    """Checks in a process of its own, so that its memory can be measured. Prints and returns the figures."""
    if not (child := os.fork()):
        with Path(os.devnull).open("w") as out:
            os._exit(run(path, model, None, False, out, consistency=level))
    _, status, usage = os.wait4(child, 0)
    verdicts = {code: verdict for verdict, code in EXIT_CODES.items()}
    verdict = verdicts.get(os.waitstatus_to_exitcode(status), "killed")
    rate = count / (usage.ru_utime + usage.ru_stime)
    load = os.getloadavg()[0]
    figures = f"{rate:,.0f} per CPU s, {usage.ru_maxrss >> 10} MiB, load {load:.1f}"
    print(f"{count:,} {level}: {verdict}, {figures}", flush=True)
    return {"count": count, "level": level, "verdict": verdict, "perCpuSecond": rate, "KiB": usage.ru_maxrss}


def main() -> None:
    """Exits with an error if a valid history gets another verdict."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("counts", nargs="*", type=int, default=[100_000, 1_000_000])
    parser.add_argument("--model", choices=["list-append", "rw-register"], default="list-append")
    parser.add_argument("--format", choices=list(FORMATS), default="lines")
    parser.add_argument("--levels", default="serializable,snapshotIsolation,strictSerializable")
    parser.add_argument("--every-level", action="store_true")
    parser.add_argument("--stale", action="store_true", help="an invalid history")
    parser.add_argument("--json", type=file_argument, metavar="FILE")
    options = parser.parse_args()
    runs = []
    for count in options.counts:
        with tempfile.NamedTemporaryFile() as file:
            file.writelines(FORMATS[options.format](history(count, options.model, options.stale)))
            file.flush()
            for level in [*LEVELS, "all"] if options.every_level else options.levels.split(","):
                runs.append(measure(Path(file.name), count, options.model, level))
                if runs[-1]["verdict"] != "valid" and not options.stale:
                    sys.exit(f"{level}: a valid history was not found valid")
    if options.json:
        options.json.parent.mkdir(parents=True, exist_ok=True)
        options.json.write_bytes(msgspec.json.encode({"benchmark": "isolation", "runs": runs}))


if __name__ == "__main__":
    main()
