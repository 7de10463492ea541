"""The console script `faultlab-operator`: parses the options, and runs kopf with `handlers.py`.

It does what `kopf run` does, with the namespaces from the settings, a shorter log, and less memory.
"""

import argparse
import asyncio
import gc
import logging
import os
import sys
from asyncio.sslproto import SSLProtocol
from collections.abc import Sequence
from dataclasses import replace
from typing import Final

from faultlab.garbage_collector import fast_imports
from faultlab_operator.core.settings import Settings
from faultlab_operator.errors import BadSetting, OperatorError

log = logging.getLogger("faultlab_operator")

YOUNG_OBJECTS: Final = 10_000
"""The garbage collector's first threshold. With the default, decoding one large object triggers it."""
TLS_BUFFER_BYTES: Final = 32 << 10
"""The size of a TLS connection's read buffer: two TLS records."""


def main(argv: Sequence[str] | None = None) -> int:
    """Runs the operator until SIGTERM or SIGINT; with `--page`, only prints the web UI's link.

    Returns the exit code: 0, 1 after an OperatorError, 2 for a bad setting, or 130 after a KeyboardInterrupt.
    """
    with fast_imports():
        from faultlab_operator.kinds import KINDS
    options = _create_parser(list(KINDS)).parse_args(argv)
    _log_to_stderr(options.debug)
    try:
        settings = _read_settings(options)
    except BadSetting as error:
        log.error("%s", error)
        return 2
    try:
        if not options.page:
            return _run_kopf(settings)
        _print_page_link(settings)
    except OperatorError as error:
        log.error("%s", error)
        return 1
    except KeyboardInterrupt:
        return 130
    return 0


def _run_kopf(settings: Settings) -> int:
    """Runs the handlers until SIGTERM or SIGINT. Returns 0, or 1 if an OperatorError ends them earlier."""
    with fast_imports():
        import kopf

        from faultlab_operator import handlers  # noqa: F401 - Its decorators register the handlers.
    gc.set_threshold(YOUNG_OBJECTS)
    shrink_tls_buffers()
    try:
        kopf.run(
            memo=kopf.Memo(settings=settings),
            namespaces=settings.visible_namespaces,
            clusterwide=not settings.visible_namespaces,
            # kopf's default identity needs a user name, which a container's user lacks.
            identity=settings.identity,
        )
    except Exception as error:
        # kopf has logged a handler's PermanentError, and wraps it in a class that it does not export.
        if isinstance(error.__cause__, kopf.PermanentError):
            return 1
        raise
    return 0


def shrink_tls_buffers() -> None:
    """Lowers the read buffer of every later TLS connection from asyncio's 256 KiB to `TLS_BUFFER_BYTES`.

    The buffers add up, because kopf keeps a connection open for each kind that it watches.
    """
    SSLProtocol.max_size = TLS_BUFFER_BYTES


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
    return settings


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
    # Not at the top, because the operator imports kopf faster in `_run_kopf`.
    from faultlab_operator.http.web_ui.link import build_page_link
    from faultlab_operator.kube.connection import find_connection

    print(asyncio.run(build_page_link(find_connection(os.environ), settings)))


if __name__ == "__main__":
    sys.exit(main())
