"""The label that both the operator and the embedded world know."""

from typing import Final

REPLACEABLE_TAG: Final = "embedded.faultlab.dev/replaceable-tag"
"""On a pod or its StatefulSet: the embedded world may run any version for an image with this tag.

The value is the tag, so that the permission ends when a user writes another one.
"""
