"""What the embedded world is started with."""

import pytest

from faultlab_cli.errors import CliError
from faultlab_cli.world.lab import read_ip_families


@pytest.mark.parametrize(
    ("given", "families"),
    [("", ["IPv4"]), ("ipv6", ["IPv6"]), ("IPv6, IPv4", ["IPv6", "IPv4"]), ("IPv4,IPv6", ["IPv4", "IPv6"])],
)
def test_pods_have_the_address_families_that_the_environment_names(
    monkeypatch: pytest.MonkeyPatch, given: str, families: list[str]
) -> None:
    monkeypatch.setenv("FAULTLAB_IP_FAMILIES", given)
    assert read_ip_families() == families


@pytest.mark.parametrize("given", ["6", "IPv6,", "IPv6,IPv6", "dual"])
def test_a_family_that_does_not_exist_is_refused_with_what_to_write(
    monkeypatch: pytest.MonkeyPatch, given: str
) -> None:
    monkeypatch.setenv("FAULTLAB_IP_FAMILIES", given)
    with pytest.raises(CliError, match=r"IPv4, IPv6.*comma"):
        read_ip_families()
