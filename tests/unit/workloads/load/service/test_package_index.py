"""How pip is configured with the index of a locustfile's requirements."""

import pytest

from faultlab.load.service import packages
from faultlab.load.service.errors import LocustfileError
from faultlab.load.service.packages import build_index_options


@pytest.mark.parametrize(
    ("url", "trusted"),
    [
        ("http://mirror/simple", ["--trusted-host", "mirror"]),
        ("http://me:secret@mirror.tools:3141/simple", ["--trusted-host", "mirror.tools:3141"]),
        ("https://mirror/simple", []),
    ],
)
def test_only_an_index_without_tls_is_trusted_unverified(url, trusted):
    assert build_index_options(url) == ["--index-url", url, *trusted]


@pytest.mark.parametrize(
    "option", ["--index-url https://index.test/simple", "-i https://index.test", "-r a.txt"]
)
def test_an_option_among_the_requirements_is_refused_and_not_passed_over(option, tmp_path):
    with pytest.raises(LocustfileError, match="write each as NAME"):
        packages.make_importable([option, "our-own-lib"], None, tmp_path)


def test_a_failed_install_advises_no_command_that_would_ask_another_index(tmp_path, monkeypatch):
    monkeypatch.setattr(packages, "_install", lambda *_: "the package index cannot be reached")
    with pytest.raises(LocustfileError, match=r"write locustfile\.indexUrl") as refusal:
        packages.make_importable(["our-own-lib"], "https://index.test/simple", tmp_path)
    assert "pip install" not in str(refusal.value)
