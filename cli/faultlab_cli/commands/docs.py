"""`faultlab docs`: the manual."""

from typing import Annotated, Final

import typer

from faultlab_cli.docs import display
from faultlab_cli.errors import CliError
from faultlab_cli.terminal import browser
from faultlab_operator.manual import pages, topics

MAX_SEE_ALSO: Final = 4
"""How many further matches are listed besides the one that is shown."""


def _complete(incomplete: str) -> list[str]:
    """Returns the manual's topics that the shell offers for a partly typed argument."""
    return topics.complete_topic(incomplete, pages.read_pages(pages.find_manual_folder()))


def docs(
    topic: Annotated[
        list[str] | None,
        typer.Argument(
            metavar="[TOPIC]",
            help="A page such as `raft`, or a word: a kind, a field, a check, a term.",
            autocompletion=_complete,
        ),
    ] = None,
    text: Annotated[
        bool, typer.Option("--text", help="Show the page in the terminal instead of a browser.")
    ] = False,
    serve: Annotated[
        bool,
        typer.Option(
            "--serve",
            help="Serve the manual on localhost even if no browser can be opened here.",
        ),
    ] = False,
    port: Annotated[
        int, typer.Option(min=0, max=65535, help="The port for --serve; 0 picks a free one.")
    ] = 0,
) -> None:
    """Open the manual, at a topic if one is given.

    The manual is served on localhost until Ctrl-C. Prints Markdown if the output is a pipe or there is no
    browser. Exits 1 if the manual does not mention the topic.
    """
    if text and serve:
        raise CliError("--text and --serve exclude each other: leave one out")
    if port and not serve:
        raise CliError("--port applies only to --serve: add it, or leave --port out")
    anchor, *others = _find_anchors(" ".join(topic or ()))
    if others:
        typer.echo(f"See also: {', '.join(other.name for other in others[:MAX_SEE_ALSO])}", err=True)
    can_open_browser = browser.can_open_browser()
    if serve or (can_open_browser and not text):
        display.serve(anchor, port, can_open_browser)
    else:
        display.print_markdown(anchor)
        typer.echo(f"\nFrom {pages.find_manual_folder() / anchor.page.path}", err=True)


def _find_anchors(topic: str) -> list[topics.Anchor]:
    """Returns where the manual covers the topic, best match first. Raises CliError if it does not."""
    manual = pages.read_pages(pages.find_manual_folder())
    if not topic.strip():
        return [topics.find_home(manual)]
    if len(topic) > topics.MAX_TOPIC_LENGTH:
        raise CliError(f"a topic has at most {topics.MAX_TOPIC_LENGTH} characters; this one has {len(topic)}")
    if found := topics.find(topic, manual):
        return found
    similar = topics.suggest_topics(topic, manual)
    advice = f"did you mean {' or '.join(similar)}?" if similar else "`faultlab docs` shows what it has"
    raise CliError(f"the manual does not mention {topic!r}; {advice}", code=1)
