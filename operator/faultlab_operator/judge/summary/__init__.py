"""Builds the summary of a verdict: what happened, which fault caused it, and what prevents it."""
