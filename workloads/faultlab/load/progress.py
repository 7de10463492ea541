"""Reads what the earlier pods of a standing load have done."""

import os

import msgspec

from faultlab.contract.load import PROGRESS, LoadProgress


def read_progress() -> LoadProgress:
    """Returns the progress that the operator passed to this pod; zeros in a load's first pod."""
    return msgspec.json.decode(os.environ.get(PROGRESS, "{}"), type=LoadProgress)
