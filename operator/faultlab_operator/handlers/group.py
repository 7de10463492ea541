"""Deprecated name of `faultlab_operator.children.group_reconciler`."""

from faultlab_operator.children.group_reconciler import *  # noqa: F403
