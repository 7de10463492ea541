"""Processor-specific code: one module for each architecture, with the interface in `base.py`."""

import os
from typing import Final

from faultlab_chaos.tracing.architectures.arm64 import Arm64
from faultlab_chaos.tracing.architectures.base import Architecture
from faultlab_chaos.tracing.architectures.x86_64 import X86_64

ARCHITECTURES: Final[dict[str, Architecture]] = {"x86_64": X86_64(), "aarch64": Arm64()}
"""The supported architectures, by the name that `uname -m` prints."""

_MACHINE: Final = os.uname().machine
UNSUPPORTED: Final = "" if _MACHINE in ARCHITECTURES else f"on x86-64 and arm64, and this node is {_MACHINE}"
"""The end of an error message if this machine is unsupported, and otherwise empty.

Pauses and kills work on any machine.
"""
NATIVE: Final = ARCHITECTURES.get(_MACHINE, ARCHITECTURES["x86_64"])
"""This machine's architecture. It is meaningless if `UNSUPPORTED` is set."""
