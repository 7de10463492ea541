"""The console script `faultlab-operator`: parses the options, and runs one `Operator` until shutdown.

`process.py` defines the `Operator`, and `watch.py` describes how a change reaches a reconciler. `startup.py`
orders the imports, to save time and memory.
"""

import argparse
import asyncio
import logging
import os
import sys
from collections.abc import Sequence
from dataclasses import replace
from typing import TYPE_CHECKING

from faultlab_operator import startup
from faultlab_operator.core.settings import Settings
from faultlab_operator.errors import BadSetting, OperatorError

if TYPE_CHECKING:
    from faultlab_operator.process import Operator

log = logging.getLogger("faultlab_operator")


def main(argv: Sequence[str] | None = None) -> int:
    """Runs the operator until SIGTERM or SIGINT; with `--page`, only prints the web UI's link.

    Returns the exit code: 0, 1 after an OperatorError, 2 for a bad setting, or 130 after a KeyboardInterrupt.
    """
    options = _create_parser(startup.load_kind_names()).parse_args(argv)
    _log_to_stderr(options.debug)
    try:
        settings = _read_settings(options)
    except BadSetting as error:
        log.error("%s", error)
        return 2
    try:
        if options.page:
            _print_page_link(settings)
        else:
            operator: Operator = startup.create_operator(settings)
            asyncio.run(operator.run())
    except OperatorError as error:
        log.error("%s", error)
        return 1
    except KeyboardInterrupt:
        return 130
    return 0


def _create_parser(kind_names: Sequence[str]) -> argparse.ArgumentParser:
    """Returns the parser of the operator's options, whose help lists `kind_names`."""
    parser = argparse.ArgumentParser(
        prog="faultlab-operator",
        description="Runs Faultlab's systems, loads, faults and scenarios as custom resources "
        f"({', '.join(kind_names)}). Settings come from the environment; options override them.",
    )
    parser.add_argument(
        "--namespace",
        action="append",
        metavar="NS",
        help="serve resources of this namespace only (repeatable; FAULTLAB_NAMESPACES, comma-separated; "
        "default: all)",
    )
    parser.add_argument(
        "--image",
        metavar="IMAGE",
        help="the image of member and load pods (FAULTLAB_IMAGE). Nodes never pull faultlab/faultlab, "
        "unless FAULTLAB_IMAGE_PULL_POLICY is IfNotPresent or Always",
    )
    parser.add_argument("--http-port", type=int, metavar="PORT", help="(FAULTLAB_HTTP_PORT; default 8080)")
    parser.add_argument("--debug", action="store_true", help="log more")
    parser.add_argument(
        "--page",
        action="store_true",
        help="print the link to the lab's page, including the token, and exit",
    )
    return parser


def _read_settings(options: argparse.Namespace) -> Settings:
    """Returns the settings from the environment, overridden by the options. Raises BadSetting."""
    settings = Settings.from_environment()
    if options.namespace:
        settings = replace(settings, watch_namespaces=tuple(options.namespace))
    if options.image:
        settings = replace(settings, image=options.image)
    if options.http_port is not None:
        settings = replace(settings, http_port=options.http_port)
    return replace(settings, debug=options.debug)


def _log_to_stderr(debug: bool) -> None:
    """Sends the log to stderr at INFO or DEBUG level, and limits kopf's and the access log to warnings."""
    logging.basicConfig(
        level=logging.DEBUG if debug else logging.INFO,
        format="%(asctime)s %(levelname)s %(name)s: %(message)s",
        stream=sys.stderr,
        force=True,
    )
    # kopf logs each watch that it starts, and every event at debug level.
    logging.getLogger("kopf").setLevel(logging.WARNING)
    logging.getLogger("aiohttp.access").setLevel(logging.WARNING)


def _print_page_link(settings: Settings) -> None:
    """Prints the URL of the web UI, including the token."""
    # Not at the top, because the operator imports kopf faster in `create_operator`.
    from faultlab_operator.http.web_ui.link import build_page_link
    from faultlab_operator.kube.connection import find_connection

    print(asyncio.run(build_page_link(find_connection(os.environ), settings)))


if __name__ == "__main__":
    sys.exit(main())
