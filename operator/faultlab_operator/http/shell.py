"""The shell of the operator's HTML pages: one style, one script, and a policy that allows nothing else.

Style and script are inline and named by their hashes in the Content-Security-Policy, so markup that
slipped into a page would neither run nor load anything.
"""

import functools
from importlib import resources
from typing import Final

from aiohttp import web
from markupsafe import Markup

from faultlab_operator.http.guard import DENY_ALL_POLICY
from faultlab_operator.report.inline import format_source_hash

EXAMPLE: Final = "raft-leader-partition"
"""A scenario to begin with. It ships with the package, so it is available without a checkout."""

_PACKAGE: Final = "faultlab_operator.http"


def render_html_page(template: str, **values: object) -> web.Response:
    """Renders a template that extends `base.html` as a whole page, which refreshes itself while visible."""
    # Jinja2 takes 2 MB, which an operator whose pages nobody opens does not need.
    from faultlab_operator.report.templating import get_environment

    assets = _get_assets()
    page = get_environment(_PACKAGE).get_template(template)
    text = page.render(values, example=EXAMPLE, style=assets.style, script=assets.script)
    return web.Response(
        text=text, content_type="text/html", headers={"Content-Security-Policy": assets.policy}
    )


class _Assets:
    def __init__(self) -> None:
        self.style = _read("look.css") + _read("pages.css")
        self.script = _read("refresh.js") + _read("login.js")
        self.policy = (
            f"{DENY_ALL_POLICY}; style-src {format_source_hash(self.style)}; "
            f"script-src {format_source_hash(self.script)}; "
            "connect-src 'self'; img-src data:"
        )


@functools.cache
def _get_assets() -> _Assets:
    """Returns the pages' style, script and Content-Security-Policy, which are read only once."""
    return _Assets()


def _read(name: str) -> Markup:
    """Reads one of the lab's own styles or scripts, marked as safe from escaping."""
    return Markup(resources.files(_PACKAGE).joinpath("assets", name).read_text(encoding="utf-8"))
