"""Deprecated: keeps the imports of systems written for earlier releases working. See `children`."""
