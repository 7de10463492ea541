"""`system = "store"`: a script of requests and faults on a key-value store. See `scripts/script.py`."""

from ..scripts.stage import ScriptStage

run = ScriptStage.run
