"""`faultlab scenarios` and `faultlab faults`: list, search and print the bundled manifests."""

import re
import textwrap
from collections.abc import Callable, Sequence
from typing import Annotated, Any

import typer
from typer.core import TyperGroup

from faultlab.terms import normalize_term, split_words
from faultlab_cli.bundled.chapters import CHAPTERS, OTHER, find_chapter
from faultlab_cli.bundled.concepts import Concept, get_concepts_page_path, read_concepts
from faultlab_cli.bundled.library import FAULTS, SCENARIOS, ManifestLibrary
from faultlab_cli.commands import completion
from faultlab_cli.commands.lazy import TYPER_SETTINGS
from faultlab_cli.errors import CliError
from faultlab_cli.options import make_output_option
from faultlab_cli.terminal import documents
from faultlab_cli.terminal.documents import Output

_WIDTH = 100
_OUTPUT = make_output_option("a list of objects with `name`, `about` and, for scenarios, `chapter`")


class _SearchByDefault(TyperGroup):
    """A command group that treats an unknown subcommand as words to search for."""

    def resolve_command(self, ctx: Any, args: list[str]) -> Any:
        """Resolves a known subcommand as usual, and passes any other arguments to `search`."""
        return super().resolve_command(ctx, args if args[0] in self.commands else ["search", *args])


def _build_word_pattern(word: str) -> str:
    """Returns a regex for words that begin with `word` or are its singular, as `partition` is of
    `partitions`.
    """
    singular = rf"|{re.escape(word[:-1])}\b" if len(word) > 3 and word[-1] in "sS" else ""
    return rf"(?<!\w)(?:{re.escape(word)}{singular})"


def _mentions(text: str, words: Sequence[str]) -> bool:
    """Returns whether every one of `words` begins a word of the text."""
    return all(re.search(_build_word_pattern(word), text, re.IGNORECASE) for word in words)


def _has_phrase(text: str, phrase: str) -> bool:
    """Returns whether the text has these whole words in a row."""
    return f" {' '.join(normalize_term(phrase))} " in f" {' '.join(split_words(text))} "


def _search(shelf: ManifestLibrary, words: Sequence[str]) -> tuple[list[dict[str, str]], list[Concept]]:
    """Returns the manifests that match the words, and the concepts of the manual that explain them.

    A term of the manual only finds the scenarios that demonstrate it or use that exact term, so that `CAP`
    does not find `capacity`. Other words match the beginnings of words.
    """
    phrase = " ".join(words)
    all_concepts = read_concepts() if shelf is SCENARIOS and words else []
    matching_concepts = [concept for concept in all_concepts if concept.explains(phrase)]
    entries = []
    for name in shelf.list_names():
        entry = {"name": name, "about": shelf.read_summary(name)}
        if shelf is SCENARIOS:
            entry["chapter"] = find_chapter(name)
        text = " ".join([*entry.values(), shelf.read_text(name)])
        if matching_concepts:
            matches = any(name in concept.scenarios for concept in matching_concepts) or _has_phrase(
                text, phrase
            )
        else:
            terms: list[str] = []
            for concept in all_concepts:
                if name in concept.scenarios:
                    terms.extend(concept.terms)
            matches = _mentions(" ".join([text, *terms]), words)
        if matches:
            entries.append(entry)
    if not matching_concepts and not entries:
        matching_concepts = [concept for concept in all_concepts if _mentions(" ".join(concept.terms), words)]
    return entries, matching_concepts


def _print_concepts(matching_concepts: Sequence[Concept], *, err: bool) -> None:
    """Prints each concept's explanation and its section of the manual, to stderr if `err` is set."""
    for concept in matching_concepts:
        typer.echo(textwrap.fill(concept.text, _WIDTH, break_on_hyphens=False), err=err)
        typer.echo(f'  More under "{concept.section}" in {get_concepts_page_path()}\n', err=err)


def _print_table(entries: Sequence[dict[str, str]]) -> None:
    """Prints the name and description of each manifest, grouped by chapter."""
    width = max(len(entry["name"]) for entry in entries)
    sections = []
    for chapter in (None, *CHAPTERS, OTHER):
        lines = [
            f"{entry['name']:{width}}   {entry['about']}"
            for entry in entries
            if entry.get("chapter") == chapter
        ]
        if lines:
            sections.append(
                "\n  ".join([typer.style(chapter, bold=True), *lines]) if chapter else "\n".join(lines)
            )
    typer.echo("\n\n".join(sections))


def _build_app(
    shelf: ManifestLibrary, help_text: str, usage_hint: str, complete_name: Callable[[str], list[str]]
) -> typer.Typer:
    """Builds the commands that list, search and show the manifests of one collection."""
    app = typer.Typer(
        help=help_text,
        cls=_SearchByDefault,
        invoke_without_command=True,
        subcommand_metavar="[WORD... | show NAME]",
        **TYPER_SETTINGS,
    )

    def print_matches(words: Sequence[str], output: Output) -> None:
        words = " ".join(words).split()
        entries, matching_concepts = _search(shelf, words)
        _print_concepts(matching_concepts, err=output is not Output.table)
        if output is not Output.table:
            documents.print_document(entries, output)
        elif entries:
            _print_table(entries)
            typer.echo(f"\n{usage_hint}", err=True)
        if not entries and not matching_concepts:
            raise CliError(
                f"no {shelf.singular} mentions {' '.join(words)!r}; `faultlab {shelf.plural}` lists all", 1
            )

    @app.callback()
    def list_by_default(context: typer.Context, output: Annotated[Output, _OUTPUT] = Output.table) -> None:
        context.obj = output
        if context.invoked_subcommand is None:
            print_matches((), output)

    # Users type this by analogy with `images list`. As a search for "list", it would show only a few.
    @app.command("list", hidden=True)
    def list_all(context: typer.Context, output: Annotated[Output | None, _OUTPUT] = None) -> None:
        """List all of them."""
        print_matches((), output or context.obj)

    @app.command()
    def search(
        context: typer.Context,
        words: Annotated[
            list[str], typer.Argument(metavar="WORD...", help="A term such as 2pc, or any words.")
        ],
        output: Annotated[Output | None, _OUTPUT] = None,
    ) -> None:
        """List the entries that contain every word (the default command)."""
        print_matches(words, output or context.obj)

    @app.command()
    def show(
        name: Annotated[
            str,
            typer.Argument(
                help=f"A name that `faultlab {shelf.plural}` lists.", autocompletion=complete_name
            ),
        ],
    ) -> None:
        """Print a manifest, as a starting point for your own."""
        typer.echo(shelf.read_text(name), nl=False)

    return app


scenarios = _build_app(
    SCENARIOS,
    "List the lab's scenarios by chapter; WORD searches them, and `show NAME` prints one to start from.",
    "`faultlab run NAME` runs one; `faultlab scenarios show NAME > mine.yaml` gives you a copy to edit.\n"
    "`faultlab scenarios simulated` lists those that need no Linux.",
    completion.complete_scenarios,
)


@scenarios.command("simulated")
def list_simulated(context: typer.Context, output: Annotated[Output | None, _OUTPUT] = None) -> None:
    """List the scenarios that also run with `--world simulation`, which needs no Linux."""
    # Imported here, because the simulator takes far longer to load than the plain list takes to print.
    from faultlab_cli.runs.scenario_file import load_series
    from faultlab_cli.simulated.run import can_simulate

    entries = []
    for entry in _search(SCENARIOS, ())[0]:
        series = load_series(SCENARIOS.folder / f"{entry['name']}.yaml", None)
        if all(can_simulate(scenario) for scenario in series):
            entries.append(entry)
    output = output or context.obj
    if output is Output.table:
        _print_table(entries)
        typer.echo("\n`faultlab run NAME --world simulation` runs one.", err=True)
    else:
        documents.print_document(entries, output)


faults = _build_app(
    FAULTS,
    "List the faults that come with the lab; `show NAME` prints one to start from.",
    "`faultlab faults show NAME | faultlab apply -f -` injects one.",
    completion.complete_faults,
)
