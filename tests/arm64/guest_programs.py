"""Takes the place of `tests/support/programs.py` in the emulated machine, whose servers are Debian's."""

REDIS = "redis-server"
ETCD = "etcd"


def executable(image: str, name: str = "") -> str:
    return f"/usr/bin/{name or image}"
