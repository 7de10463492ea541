"""Counts the messages of pods, to show whether a fault met any traffic."""
