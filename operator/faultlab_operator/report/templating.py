"""Renders Jinja2 templates. Every value is escaped, unless it is `Markup`: what a template or `svg` made."""

import functools

from jinja2 import ChoiceLoader, Environment, PackageLoader, StrictUndefined
from markupsafe import Markup

from faultlab_operator.common import formatting

REPORT_PACKAGE = "faultlab_operator.report"


@functools.cache
def get_environment(package: str) -> Environment:
    """Returns the cached Jinja environment for a package's `templates`, which may use the report's."""
    jinja = Environment(
        loader=ChoiceLoader([PackageLoader(package), PackageLoader(REPORT_PACKAGE)]),
        autoescape=True,
        undefined=StrictUndefined,
        trim_blocks=True,
        lstrip_blocks=True,
        auto_reload=False,
    )
    jinja.filters.update(
        byte_size=formatting.format_bytes,
        failover=formatting.format_failover,
        milliseconds=formatting.format_milliseconds,
        number=formatting.format_number,
        quantity=formatting.format_quantity,
    )
    return jinja


def render(template: str, package: str = REPORT_PACKAGE, /, **values: object) -> Markup:
    """Fills in one of a package's templates."""
    return Markup(get_environment(package).get_template(template).render(values))
