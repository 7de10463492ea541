"""Searches the logs of a run for the errors that may explain it. Nothing here affects the verdict."""
