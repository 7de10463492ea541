"""Verdicts as the oldest releases stored them, and the stored homes of all releases."""

import os
from pathlib import Path
from typing import Any

import msgspec

from faultlab.contract.run import VerdictDocument
from faultlab_operator.judge.verdict_upgrade import upgrade_verdict

RELEASED_HOMES = Path(
    os.environ.get("FAULTLAB_RELEASED_HOMES") or Path(__file__).parents[3] / "shared/compat"
)


def read_without_summary(verdict: VerdictDocument | None = None, /, **fields: Any) -> VerdictDocument:
    """Returns what the reader makes of a verdict of format 0 with these fields, and no summary."""
    changed = (
        VerdictDocument(lesson=None, **fields)
        if verdict is None
        else msgspec.structs.replace(verdict, lesson=None, **fields)
    )
    return upgrade_verdict(msgspec.json.decode(msgspec.json.encode(changed)))
