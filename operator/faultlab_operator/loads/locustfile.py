"""The rules of a LoadTest's spec that concern the user's own Locust file."""

from typing import Final

from faultlab_operator.resources.base import Rule


def _forbid_with_locustfile(field: str, is_default: str, reason: str) -> Rule:
    """Returns a rule that refuses `field` beside a locustfile, unless the CEL expression `is_default` is
    true.

    The API server fills in defaults before it evaluates rules, so only other values can be refused.
    """
    return Rule(f"!has(self.locustfile) || ({is_default})", f"{reason}: leave {field} out")


_OTHER_OPERATIONS: Final = ("cas", "append", "incr", "propose", "delete", "update", "txn")
_KEY_SETTINGS: Final = (
    "hotKeys",
    "hotReads",
    "hotWrites",
    "moveEvery",
    "valueBytes",
    "hotItems",
    "ordered",
    "firstHotKey",
    "prefix",
)

LOCUSTFILE_RULES: Final = (
    _forbid_with_locustfile(
        "arrival",
        "self.arrival.mode == 'closedLoop'",
        "a locustfile sets its own pace, for example by wait_time = constant_throughput(5)",
    ),
    _forbid_with_locustfile(
        "mix",
        "!has(self.mix) || self.mix.read == 50 && self.mix.write == 50 && "
        f"self.mix.{' + self.mix.'.join(_OTHER_OPERATIONS)} == 0",
        "the weights of a locustfile's tasks are its mix",
    ),
    _forbid_with_locustfile(
        "keys",
        "self.keys.count == 50 && self.keys.distribution == 'uniform' && "
        + " && ".join(f"!has(self.keys.{name})" for name in _KEY_SETTINGS),
        "a locustfile chooses what it asks for",
    ),
    _forbid_with_locustfile(
        "operationTimeout",
        "self.operationTimeout == '1s'",
        "a locustfile sets its own timeouts, for example by self.client.get(path, timeout=2)",
    ),
    _forbid_with_locustfile(
        "roam, fixedMap, retries, sessions, reads and convergeFor",
        "!self.roam && !has(self.fixedMap) && self.retries && self.sessions && self.reads == 'linearizable' "
        "&& !has(self.convergeFor)",
        "a locustfile brings its own clients, so the settings of the lab's do not apply",
    ),
)
"""The rules of a LoadTest's spec that refuse what makes no sense beside a locustfile."""
