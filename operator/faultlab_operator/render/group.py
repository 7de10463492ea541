"""Deprecated name of `faultlab_operator.children.group`."""

from faultlab_operator.children.group import *  # noqa: F403
