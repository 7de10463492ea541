"""Shows the manual's Mermaid diagrams without Mermaid, so that its pages need no scripts.

A sequence diagram is drawn on a CSS grid, and a flowchart becomes a list of its arrows. Labels are HTML.
"""

import re
from typing import Final

_PARTICIPANT: Final = re.compile(r"participant (\w+)(?: as (.+))?")
_NOTE: Final = re.compile(r"Note over (\w+)(?:,(\w+))?: (.+)")
_MESSAGE: Final = re.compile(r"(\w+)(--?)(>>|\)|x)(\w+): (.+)")
_NODE: Final = re.compile(r'(\w+) ?\[\(?"?(.+?)"?\)?\]')
_ARROW: Final = re.compile(r' (<-->|-->|-\.->)(?:\|"?(.+?)"?\|)? ')


def render_diagram(source: str) -> str | None:
    """Returns the diagram as HTML, or None if it uses syntax that only Mermaid can draw."""
    lines = [line.strip() for line in source.splitlines() if line.strip() and not line.startswith("%%")]
    if lines and lines[0] == "sequenceDiagram":
        return _render_sequence(lines[1:])
    return _render_flowchart(lines[1:]) if lines and lines[0].startswith("flowchart") else None


def _render_sequence(lines: list[str]) -> str | None:
    """Gives each participant two columns, with its lifeline between them."""
    lifelines: dict[str, int] = {}
    cells = []
    for row, line in enumerate(lines, start=2):
        if match := _PARTICIPANT.fullmatch(line):
            column = lifelines[match[1]] = 2 * len(lifelines) + 2
            cells.append(("lifeline", f"2/{column}/{len(lines) + 2}", ""))
            cells.append(("box", f"1/{column - 1}/2/{column + 1}", match[2] or match[1]))
        elif (match := _NOTE.fullmatch(line)) and {match[1], match[2]} <= {*lifelines, None}:
            left, right = sorted((lifelines[match[1]], lifelines[match[2] or match[1]]))
            cells.append(("box note", f"{row}/{left - 1}/auto/{right + 1}", match[3]))
        elif (match := _MESSAGE.fullmatch(line)) and {match[1], match[4]} <= {*lifelines}:
            sender = lifelines[match[1]]
            receiver = lifelines[match[4]]
            style = "arrow right" if sender < receiver else "arrow left"
            style += " dashed" if match[2] == "--" else ""
            style += " lost" if match[3] == "x" else ""
            cells.append((style, f"{row}/{sender}/auto/{receiver}", match[5]))
        else:
            return None
    body = "".join(f'<div class="{name}" style="grid-area:{area}">{text}</div>' for name, area, text in cells)
    return f'<figure class="sequence">{body}</figure>'


def _render_flowchart(lines: list[str]) -> str | None:
    """Draws a row for each arrow. A subgraph is a box that names its members."""
    labels = dict(_NODE.findall("\n".join(lines)))
    subgraph = None
    arrows: list[list[str]] = []
    for line in lines:
        # A node, and then an arrow, its label and the next node for each step of a chain.
        parts = _ARROW.split(_NODE.sub(r"\1", line))
        if line.startswith("subgraph ") or line == "end":
            subgraph = parts[0].partition(" ")[2]
        elif not all(node.isidentifier() for node in parts[::3]):
            return None
        elif subgraph and len(parts) == 1:
            labels[subgraph] = f"{labels.get(subgraph, subgraph)}<br>• {labels.get(parts[0], parts[0])}"
        else:
            arrows += [parts[start : start + 4] for start in range(0, len(parts) - 1, 3)]
    body = ""
    for source, arrow, label, target in arrows:
        style = {"-->": "right", "<-->": "left right", "-.->": "right dashed"}[arrow]
        body += f'<div class="box">{labels.get(source, source)}</div>'
        body += f'<div class="arrow {style}">{label or ""}</div>'
        body += f'<div class="box">{labels.get(target, target)}</div>'
    return f'<figure class="flowchart">{body}</figure>'
