"""Writes docs/reference/ from the CRDs, the checks, the library, the command line and the chart's values.

`make generate` runs it after the CRDs have been written. Nothing here depends on the machine, the terminal,
or how a version of typer formats its help.
"""

from pathlib import Path
from typing import Final

from reference import chart_values, checks, commands, permissions, resources, scenarios, workloads
from reference.markdown import GENERATED, prose

FOLDER: Final = Path(__file__).parents[1] / "docs" / "reference"


def pages() -> dict[str, str]:
    """The text of each page, by its path in FOLDER."""
    bodies = {
        "README.md": prose("index"),
        **resources.pages(),
        "checks.md": checks.page(),
        "consistency-models.md": prose("consistency-models"),
        "scenarios.md": scenarios.page(),
        "commands.md": commands.page(),
        "workloads.md": workloads.page(),
        "chart-values.md": chart_values.page(),
        "permissions.md": permissions.page(),
    }
    return {name: f"{GENERATED}\n{body.strip()}\n" for name, body in bodies.items()}


def written() -> dict[str, str]:
    """The generated pages in FOLDER. Pages written by hand may lie beside them."""
    texts = {file.relative_to(FOLDER).as_posix(): file.read_text("utf-8") for file in FOLDER.rglob("*.md")}
    return {name: text for name, text in texts.items() if text.startswith(GENERATED)}


def main() -> None:
    wanted = pages()
    for name in written().keys() - wanted.keys():
        (FOLDER / name).unlink()
    for name, text in wanted.items():
        (FOLDER / name).parent.mkdir(parents=True, exist_ok=True)
        (FOLDER / name).write_text(text, encoding="utf-8", newline="\n")


if __name__ == "__main__":
    main()
