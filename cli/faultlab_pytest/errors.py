"""The errors that the fixtures raise."""

import functools
from collections.abc import Callable

from faultlab_cli.errors import CliError
from faultlab_embedded.world.errors import WorldError
from faultlab_kube.errors import InputError


class FaultlabError(Exception):
    """Something could not be done: a manifest was refused, a world did not start, a run has no verdict."""


class WaitFailed(AssertionError):
    """What a test waited for did not happen. The message shows the last state that was seen."""


def translate_errors[**P, R](function: Callable[P, R]) -> Callable[P, R]:
    """Decorates a function to raise the lab's errors as FaultlabError, with a traceback that ends in the
    test.
    """

    @functools.wraps(function)
    def call(*arguments: P.args, **options: P.kwargs) -> R:
        __tracebackhide__ = True
        try:
            return function(*arguments, **options)
        except (CliError, WorldError, InputError) as error:
            raise FaultlabError(str(error)) from None
        except (FaultlabError, WaitFailed) as error:
            raise error.with_traceback(None) from None

    return call
