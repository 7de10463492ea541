"""The default namespace, in a module that small commands can import."""

DEFAULT_NAMESPACE = "faultlab"
"""The namespace used if neither the command nor the context names one."""
