"""Deprecated name of `faultlab_operator.resources.base`."""

from faultlab_operator.resources.base import *  # noqa: F403
