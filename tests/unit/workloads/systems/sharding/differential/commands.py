"""The commands of the differential test: those of test_random.py, and what a sharded store needs besides."""

from redis.crc import key_slot

from tests.unit.workloads.runtime.resp import test_random

HOT = "hot{}:"
"""The prefix of the keys that an action applies to. Scattering needs a new one each time."""
COLD = "cold:"
SOON_MS = 3000
"""The lifetime of a key that is meant to expire during the test."""

DEADLINES = """
SET k v EX far|SET k v PX far_ms|SET k v EXAT far|SET k v PXAT far_ms|SET k v XX GET KEEPTTL|SET k v PXAT 1
SET k v NX EX far|SET k v EX 0|SETEX k far v|PSETEX k far_ms v|EXPIRE k far|EXPIRE k far NX|EXPIRE l far XX
EXPIRE k far GT|EXPIRE k far LT|EXPIRE k -1|PEXPIRE k far_ms|PEXPIRE s far_ms GT|EXPIREAT k far|EXPIREAT k 1
EXPIREAT z far LT|PEXPIREAT k far_ms|PEXPIREAT h far_ms NX|TTL k|TTL l|PTTL k|EXPIRETIME k|PEXPIRETIME k
"""
KEYS_AND_LISTINGS = """
DEL k|UNLINK k|EXISTS k|TYPE k|MGET k|MSET k v|MSET k v l v s v|DECRBY k v|SPOP s|SPOP s 1|KEYS pattern
SCAN 0|SCAN 0 MATCH pattern COUNT 2|SCAN 0 TYPE type
"""
EXTENSIONS = """
CAS k v v|RANGE from to|RANGE from to VALUES|RANGE from to LIMIT 2 VALUES|RANGE from to CURSOR 0 STATS
COUNT|COUNT from to|COUNT from to STATS|SUM|SUM from to|CLUSTER KEYSLOT k|CLUSTER COUNTKEYSINSLOT slot
READONLY|READWRITE|ASKING
"""
CONNECTION = """
PING|ECHO v|HELLO 2|HELLO 3|AUTH v|ACL WHOAMI|COMMAND COUNT|CONFIG GET save|INFO server|CLIENT SETNAME a
CLIENT GETNAME|SELECT 0|RESET|QUIT
"""
EXPIRING = test_random.split_templates(
    "SET k 7 PX soon|PSETEX k soon v|PEXPIRE k soon|PEXPIRE k soon LT|PEXPIRE l soon|PEXPIRE h soon"
)
"""Commands whose deadline passes. Each side replaces `soon` by its own number."""

NOT_CANONICAL = ["07", "+1", "-0", "1_0", "1.0", '" 1"']
NEAR_OVERFLOW = [str(2**63 - 1), str(2**63 - 3), str(-(2**63)), str(2 - 2**63), str(2**63)]
VALUES = ["a", "b", '""', *["0", "7", "-1"] * 4, *NOT_CANONICAL, *NEAR_OVERFLOW]


def list_templates(modern):
    """Returns all templates, but those with a fixed lifetime: GT and LT would compare two clocks there."""
    shared = test_random.split_templates(test_random.TEMPLATES + test_random.SINCE_7 * modern)
    templates = [template for template in shared if "9000" not in template]
    for text in (DEADLINES, KEYS_AND_LISTINGS, EXTENSIONS, CONNECTION):
        templates += test_random.split_templates(text)
    return templates


def fill(template, rng, hot, first_key=None):
    """Returns a command for the template, whose first key has the prefix `hot`. Others may be cold.

    `first_key` replaces the one that the template names.
    """
    far_s = rng.randrange(4 * 10**9, 10**12)
    words = {
        **test_random.WORDS,
        "v": VALUES,
        "far": [str(far_s)],
        "far_ms": [str(far_s * 1000)],
        "pattern": ["*", f"{hot}*", "*:k", "*:[h-l]"],
        "type": ["string", "list", "set", "hash", "zset"],
        "from": ['""', COLD, hot, f"{hot}k", f"{hot}l"],
        "to": ['""', hot, f"{hot}l", f"{hot}z", "i"],
        "slot": [str(key_slot(f"{hot}k".encode()))],
    }
    named = []

    def name_key(key, rng):
        named.append(rng.choice((hot, COLD)) + key if named else hot + (first_key or key))
        return named[-1]

    return test_random.fill(template, rng, words, name_key)
