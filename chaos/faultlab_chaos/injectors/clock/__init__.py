"""Processes whose clocks are shifted."""
