"""What a load's configuration means for a service. Pure."""

from typing import Final

from faultlab.contract.addresses import format_url_host
from faultlab.contract.load import SERVICE_PROTOCOLS, Keys, LoadConfig, Mix
from faultlab.contract.member import PeerAddress

STOP_TIMEOUT_S: Final = 3
"""How long a user that is being stopped may take to end its task."""


def build_host(config: LoadConfig) -> str:
    """Returns Locust's `host`: a URL for HTTP, and otherwise NAME:PORT."""
    address = _format_address(config.members[0])
    if config.speaks != "http":
        return address
    return f"{'https' if config.ca_file else 'http'}://{address}"


def list_members(config: LoadConfig) -> list[str]:
    """Returns the members behind the Service as NAME:PORT. Only the lab's stores have them."""
    return [_format_address(member) for member in config.members[1:]]


def _format_address(member: PeerAddress) -> str:
    return f"{format_url_host(member.host)}:{member.client_port}"


def find_config_problem(config: LoadConfig) -> str | None:
    """Describes a setting that makes no sense for a service; None if there is none."""
    if config.speaks not in SERVICE_PROTOCOLS:
        return f"locustfile: it needs a system that speaks http or tcp, and this one speaks {config.speaks}"
    for_stores = {
        "mix": config.mix != Mix(),
        "keys": config.keys != Keys(),
        "transactions": config.transactions is not None,
        "roam": config.roam,
        "fixedMap": config.fixed_map,
        "reads": config.reads != "linearizable",
        "clientAuth": config.login_dir is not None,
    }
    if written := [field for field, is_set in for_stores.items() if is_set]:
        return (
            f"{', '.join(written)}: only for stores, and this system speaks {config.speaks}; leave that out, "
            "and write a locustfile to choose the requests"
        )
    if config.locustfile is not None and not config.data_dir.startswith("/"):
        return "dataDir: write an absolute path, because a locustfile runs in a folder of its own"
    if config.locustfile:
        for name, value in config.locustfile.env.items():
            if not name or "=" in name or "\0" in name + value:
                return f"locustfile.env: {name!r} cannot be an environment variable; write NAME: VALUE"
    if config.locustfile is not None and config.arrival.rate is not None:
        return "arrival: a locustfile sets its own pace; write wait_time = constant_throughput(N) there"
    return None
