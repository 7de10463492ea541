"""The node's name and its directory under /run; a separate module because early startup needs them."""

from pathlib import Path

NODE_NAME = "embedded"
RUN_DIRECTORY = Path("/run/faultlab")
"""A directory on the world's private tmpfs: nothing in it outlives the world."""
