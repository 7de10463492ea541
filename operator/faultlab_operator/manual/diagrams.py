"""Shows the manual's Mermaid flowcharts without Mermaid, so that its pages need no scripts.

A flowchart becomes a list of its arrows. Labels are HTML.
"""

import re
from typing import Final

_NODE: Final = re.compile(r'(\w+) ?\[\(?"?(.+?)"?\)?\]')
_ARROW: Final = re.compile(r' (<-->|-->|-\.->)(?:\|"?(.+?)"?\|)? ')


def render_diagram(text: str) -> str | None:
    """Returns the diagram as HTML, or None if it uses syntax that only Mermaid can draw."""
    lines = [line.strip() for line in text.splitlines() if line.strip() and not line.startswith("%%")]
    if not lines or not lines[0].startswith("flowchart"):
        return None
    labels = dict(_NODE.findall(text))
    arrows: list[list[str]] = []
    for line in lines[1:]:
        # A node, and then an arrow, its label and the next node for each step of a chain.
        parts = _ARROW.split(_NODE.sub(r"\1", line))
        if not all(node.isidentifier() for node in parts[::3]):
            return None
        arrows += [parts[start : start + 4] for start in range(0, len(parts) - 1, 3)]
    body = ""
    for source, arrow, label, target in arrows:
        style = {"-->": "right", "<-->": "left right", "-.->": "right dashed"}[arrow]
        body += f'<div class="box">{labels.get(source, source)}</div>'
        body += f'<div class="arrow {style}">{label or ""}</div>'
        body += f'<div class="box">{labels.get(target, target)}</div>'
    return f"<figure>{body}</figure>"
