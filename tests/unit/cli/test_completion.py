"""What a shell offers when Tab is pressed: at once, and without a running world."""

import os
import subprocess
import sys
from pathlib import Path

import pytest

from faultlab_cli.bundled.library import FAULTS, SCENARIOS
from faultlab_cli.commands import completion
from faultlab_kube.crds import load_crds

HEAVY = {"faultlab_operator", "httpx", "pydantic", "rich", "yaml"}
PROGRAM = f"""
import sys
sys.argv[0] = "faultlab"
from faultlab_cli.main import main
try:
    main()
finally:
    print("imported", *({HEAVY} & sys.modules.keys()), file=sys.stderr)
"""


def pressed(words: str, home: Path) -> list[str]:
    """Asks for completions as bash does. The last of `words` is unfinished."""
    asked = {
        "COMP_WORDS": words,
        "COMP_CWORD": str(words.count(" ")),
        "_FAULTLAB_COMPLETE": "complete_bash",
        "FAULTLAB_HOME": str(home),
    }
    ended = subprocess.run(
        [sys.executable, "-c", PROGRAM],
        env={**os.environ, **asked},
        capture_output=True,
        text=True,
        check=False,
    )
    assert ended.stderr.split() == ["imported"], "it would be slow"
    return ended.stdout.split()


@pytest.mark.slow
@pytest.mark.parametrize(
    ("words", "offered"),
    [
        ("faultlab ev", ["events"]),
        ("faultlab run raft-leader-part", ["raft-leader-partition"]),
        ("faultlab run ./mine", []),
        ("faultlab get raft,po", ["raft,podfaults", "raft,pods"]),
        ("faultlab version -o ", ["table", "json", "yaml"]),
    ],
)
def test_tab_offers_what_may_appear_there(words: str, offered: list[str], tmp_path: Path) -> None:
    assert pressed(words, tmp_path) == offered


def test_the_library_is_offered_by_name() -> None:
    assert completion.complete_scenarios("") == SCENARIOS.list_names()
    assert completion.complete_faults("") == FAULTS.list_names()


def test_every_name_of_every_kind_of_the_labs_is_offered() -> None:
    names = [crd["spec"]["names"] for crd in load_crds()]
    wanted = {name for kind in names for name in (kind["plural"], *kind.get("shortNames", ()))}
    assert wanted <= set(completion.complete_kinds(""))
