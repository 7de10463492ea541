"""Finds the files that a Locust file needs, without running it."""
