"""Shared by the reconcilers of systems: rendering child objects, applying them, and ownership."""
