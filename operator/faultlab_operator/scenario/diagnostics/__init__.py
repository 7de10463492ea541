"""Collects the logs and terminations of a run's containers (docs/decisions/permissions.md)."""
