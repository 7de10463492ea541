"""Describes a run in sentences."""
