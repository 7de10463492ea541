"""Deprecated name of `faultlab_operator.resources.group`."""

from faultlab_operator.resources.group import *  # noqa: F403
