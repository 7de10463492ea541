"""The parts of benchmarks/sharding.py: a module and a line each."""

from . import balance, groups, hot_key, idle, moves, planning, ways
from .findings import Part

PARTS: dict[str, Part] = {
    "plan": planning.measure,
    "balance": balance.measure,
    "ways": ways.measure,
    "groups": groups.measure,
    "idle": idle.measure,
    "moves": moves.measure,
    "hot-key": hot_key.measure,
}
