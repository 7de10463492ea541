"""A load starts only with the configuration of its own version."""

from pathlib import Path

import pytest

from faultlab import __version__
from faultlab.contract.load import OTHER_VERSION
from faultlab.load.main import main

from tests.support.sentences import assert_mentions


def test_another_version_is_named_before_its_unknown_fields(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    config = tmp_path / "load.json"
    config.write_text('{"future": 1, "version": "9.9.9"}')
    monkeypatch.setattr("sys.argv", ["faultlab-load", "--config", str(config)])
    with pytest.raises(SystemExit, match="2"):
        main()
    assert_mentions(
        capsys.readouterr().err, f"faultlab-load: {config}: {OTHER_VERSION} {__version__}", "9.9.9"
    )
