"""All conversations, CRDs and declared differences, gathered from the modules of `talks`.

A module there has CONVERSATIONS, and where it needs them CRDS (installed before the first conversation) and
DECLARED.
"""

import importlib
from pathlib import Path
from typing import Any

from tests.parity.conversation import HOMES, Conversation
from tests.parity.declared import Declared
from tests.parity.player import Found

_MODULES = [
    importlib.import_module(f"{__package__}.talks.{file.stem}")
    for file in sorted((Path(__file__).parent / "talks").glob("[!_]*.py"))
]

CONVERSATIONS: list[Conversation] = [talk for module in _MODULES for talk in module.CONVERSATIONS]
ALL_DECLARED: list[Declared] = [
    declared for module in _MODULES for declared in getattr(module, "DECLARED", ())
]
ALL_CRDS: list[dict[str, Any]] = [crd for module in _MODULES for crd in getattr(module, "CRDS", ())]
HOMES_OF_ALL = HOMES | {
    crd["spec"]["names"]["plural"]: f"/apis/{crd['spec']['group']}/{crd['spec']['versions'][0]['name']}"
    for crd in ALL_CRDS
}


def undeclared(differences: list[Found]) -> str:
    """Lists the differences that no declaration covers; empty if there are none."""
    matches = [match for declared in ALL_DECLARED for match in declared.matches]
    lines: list[str] = []
    for found in differences:
        is_declared = any(match.covers(found.step, found.difference) for match in matches)
        if not is_declared:
            lines.append(f"--- {found.step}\n    {found.difference}")
    return "\n".join(lines)
