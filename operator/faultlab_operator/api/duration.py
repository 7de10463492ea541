"""Deprecated name of `faultlab_operator.resources.duration`."""

from faultlab_operator.resources.duration import *  # noqa: F403
